// Without a transporter each worker is a node by itself, so Moleculer discovers no other nodes.
module.exports = {
  name: 'api',
  mixins: [require('moleculer-web')],
  settings: {
    ip: '127.0.0.1',
    port: process.env.PORT,
    routes: [{ aliases: { 'GET /': 'api.answer' } }],
  },
  actions: { answer: () => 'served' },
}
