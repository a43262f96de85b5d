/**
 * A strict parser for the subset of XML that the reports use. It throws on anything that is not
 * well-formed.
 */

export interface XmlNode {
  readonly name: string
  readonly attributes: Readonly<Record<string, string>>
  readonly children: readonly XmlNode[]
  /** All text inside the element, with entities decoded. */
  readonly text: string
}

type MutableNode = { -readonly [Key in keyof XmlNode]: XmlNode[Key] } & { children: XmlNode[] }

const entities: Readonly<Record<string, string>> = {
  '&amp;': '&',
  '&lt;': '<',
  '&gt;': '>',
  '&quot;': '"',
  '&#39;': "'",
}

function decode(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: XML forbids exactly these characters.
  if (/[<\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]/.test(text))
    throw new Error(`not allowed in text: ${JSON.stringify(text)}`)
  return text.replaceAll(/&[^;]{0,10};?/g, (entity) => {
    const character = entities[entity]
    if (character === undefined) throw new Error(`unknown entity ${entity}`)
    return character
  })
}

/** Parses a document and returns its root element. */
export function parseXml(source: string): XmlNode {
  const root: MutableNode = { name: '', attributes: {}, children: [], text: '' }
  const openElements = [root]
  const tag = /<(\/?)([a-zA-Z][\w-]*)((?: [a-zA-Z][\w:-]*="[^"<]*")*)(\/?)>/y
  const body = source.replace(/^<!DOCTYPE html>\n/, '')
  let offset = 0
  while (offset < body.length) {
    const top = openElements.at(-1) as MutableNode
    if (body[offset] !== '<') {
      const end = body.indexOf('<', offset)
      const text = decode(body.slice(offset, end === -1 ? body.length : end))
      for (const element of openElements) element.text += text
      offset = end === -1 ? body.length : end
      continue
    }
    tag.lastIndex = offset
    const tagMatch = tag.exec(body)
    if (tagMatch === null) throw new Error(`no tag: ${body.slice(offset, offset + 60)}`)
    offset = tag.lastIndex
    const [, closes, name = '', attributeText = '', selfClosing] = tagMatch
    if (closes === '/') {
      if (top.name !== name || attributeText !== '')
        throw new Error(`</${name}> within <${top.name}>`)
      openElements.pop()
      continue
    }
    const attributes: Record<string, string> = {}
    for (const [, key = '', value = ''] of attributeText.matchAll(/ ([^=]+)="([^"]*)"/g)) {
      if (key in attributes) throw new Error(`${key} twice in <${name}>`)
      attributes[key] = decode(value)
    }
    const node: MutableNode = { name, attributes, children: [], text: '' }
    top.children.push(node)
    if (selfClosing !== '/') openElements.push(node)
  }
  const [only] = root.children
  if (openElements.length !== 1 || root.children.length !== 1 || only === undefined)
    throw new Error(`${root.children.length} roots, ${openElements.length - 1} left open`)
  return only
}

/** Finds all descendants with the given class or tag name. */
export function findElements(
  node: XmlNode,
  selector: { class?: string; name?: string },
): XmlNode[] {
  return node.children.flatMap((child) => {
    const classes = (child.attributes.class ?? '').split(' ')
    const isMatch =
      (selector.class === undefined || classes.includes(selector.class)) &&
      (selector.name === undefined || child.name === selector.name)
    return [...(isMatch ? [child] : []), ...findElements(child, selector)]
  })
}
