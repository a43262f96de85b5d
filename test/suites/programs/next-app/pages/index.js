// The page that npm run suite -- programs asks for; made for each request. See tried/tracer.cjs.
export const getServerSideProps = async ({ req }) => ({
  props: { what: req.isTraced === false ? 'not traced' : 'served' },
})

export default function Page({ what }) {
  return what
}
