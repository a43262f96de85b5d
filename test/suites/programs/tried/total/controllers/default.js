exports.install = () => {
  ROUTE('GET /', function () {
    this.plain('served')
  })
}
