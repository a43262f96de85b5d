// The table that /fast and /slow render for each request.
import { createElement as h } from 'react'

const numbers = Array.from({ length: 50 }, (_, number) => number)

export const getServerSideProps = async () => ({ props: { numbers } })

export function Table({ numbers }) {
  const row = (number) => h('tr', { key: number }, h('td', null, number), h('td', null, 'x'))
  return h('table', null, h('tbody', null, numbers.map(row)))
}
