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
  const open = [root]
  const tag = /<(\/?)([a-zA-Z][\w-]*)((?: [a-zA-Z][\w:-]*="[^"<]*")*)(\/?)>/y
  const body = source.replace(/^<!DOCTYPE html>\n/, '')
  let at = 0
  while (at < body.length) {
    const top = open.at(-1) as MutableNode
    if (body[at] !== '<') {
      const end = body.indexOf('<', at)
      const text = decode(body.slice(at, end === -1 ? body.length : end))
      for (const each of open) each.text += text
      at = end === -1 ? body.length : end
      continue
    }
    tag.lastIndex = at
    const found = tag.exec(body)
    if (found === null) throw new Error(`no tag: ${body.slice(at, at + 60)}`)
    at = tag.lastIndex
    const [, closes, name = '', attributeText = '', selfClosing] = found
    if (closes === '/') {
      if (top.name !== name || attributeText !== '')
        throw new Error(`</${name}> within <${top.name}>`)
      open.pop()
      continue
    }
    const attributes: Record<string, string> = {}
    for (const [, key = '', value = ''] of attributeText.matchAll(/ ([^=]+)="([^"]*)"/g)) {
      if (key in attributes) throw new Error(`${key} twice in <${name}>`)
      attributes[key] = decode(value)
    }
    const node: MutableNode = { name, attributes, children: [], text: '' }
    top.children.push(node)
    if (selfClosing !== '/') open.push(node)
  }
  const [only] = root.children
  if (open.length !== 1 || root.children.length !== 1 || only === undefined)
    throw new Error(`${root.children.length} roots, ${open.length - 1} left open`)
  return only
}

/** Finds all descendants with the given class or tag name. */
export function findElements(
  node: XmlNode,
  selector: { class?: string; name?: string },
): XmlNode[] {
  return node.children.flatMap((child) => {
    const classes = (child.attributes.class ?? '').split(' ')
    const matches =
      (selector.class === undefined || classes.includes(selector.class)) &&
      (selector.name === undefined || child.name === selector.name)
    return [...(matches ? [child] : []), ...findElements(child, selector)]
  })
}
