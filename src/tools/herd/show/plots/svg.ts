/** Builds SVG and HTML elements as escaped strings, for the plots and the report. */

export type Attributes = Readonly<Record<string, string | number | undefined>>

/**
 * Escapes text for use as content or as an attribute value, and replaces characters that XML
 * forbids.
 */
export function escapeXml(text: string): string {
  return (
    text
      // biome-ignore lint/suspicious/noControlCharactersInRegex: XML forbids exactly these characters.
      .replaceAll(/[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]|\p{Surrogate}/gu, '\ufffd')
      .replaceAll('&', '&amp;')
      .replaceAll('<', '&lt;')
      .replaceAll('>', '&gt;')
      .replaceAll('"', '&quot;')
      .replaceAll("'", '&#39;')
  )
}

/** Builds an element. `content` must already be escaped. Undefined attributes are omitted. */
export function renderElement(name: string, attributes: Attributes, ...content: string[]): string {
  const attributeText = Object.entries(attributes)
    .filter(([, value]) => value !== undefined)
    .map(
      ([key, value]) =>
        ` ${key}="${escapeXml(typeof value === 'number' ? formatCoordinate(value) : `${value}`)}"`,
    )
    .join('')
  return content.length === 0
    ? `<${name}${attributeText}/>`
    : `<${name}${attributeText}>${content.join('')}</${name}>`
}

/** Builds an SVG `text` element. */
export function renderLabel(
  x: number,
  y: number,
  text: string,
  attributes: Attributes = {},
): string {
  return renderElement('text', { x, y, ...attributes }, escapeXml(text))
}

/** A horizontal line at the height `y`. */
export function renderRule(className: string, x1: number, x2: number, y: number): string {
  return renderElement('line', { class: className, x1, x2, y1: y, y2: y })
}

/** Builds an SVG path through the points; an empty string if there are none. */
export function renderPath(
  points: readonly (readonly [number, number])[],
  attributes: Attributes,
): string {
  if (points.length === 0) return ''
  const pathCommands = points.map(
    ([x, y], i) => `${i === 0 ? 'M' : 'L'}${formatCoordinate(x)} ${formatCoordinate(y)}`,
  )
  return renderElement('path', { d: pathCommands.join(''), ...attributes })
}

/**
 * Rounds to a hundredth of a pixel. Throws on NaN or Infinity, which would be a bug in the plot.
 */
function formatCoordinate(value: number): string {
  if (!Number.isFinite(value)) throw new RangeError(`${value} in a plot`)
  return `${Math.round(value * 100) / 100}`
}
