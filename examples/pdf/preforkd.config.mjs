export default {
  app: new URL('./app.js', import.meta.url),
  // Each kid has a browser, and renders up to two pages at a time. Other requests wait.
  kids: 2,
  slots: 2,
  // A kid that is killed cannot end its own browser.
  killChildren: 'on',
}
