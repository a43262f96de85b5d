// The page of the overload benchmark: waits for a query, then renders a long list.
import { createElement as h } from 'react'

const price = new Intl.NumberFormat('en-US', { style: 'currency', currency: 'USD' })

export async function getServerSideProps() {
  await new Promise((resolve) => setTimeout(resolve, 10))
  return { props: { count: 3_000 } }
}

function Product({ id }) {
  const link = h('a', { href: `/products/${id}` }, `Product ${id}`)
  return h('li', null, link, h('b', null, price.format(id / 7)))
}

export default function Page({ count }) {
  const products = Array.from({ length: count }, (_, id) => h(Product, { key: id, id }))
  return h('ul', null, products)
}
