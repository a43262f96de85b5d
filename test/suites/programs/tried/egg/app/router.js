module.exports = ({ router }) => {
  router.get('/', (context) => {
    context.body = 'served'
  })
}
