/** Stands for node:timers/promises in the parent's bundle: a copy, which fake timers do not patch. */

// biome-ignore lint/style/useNodejsImportProtocol: the name with `node:` leads to this file
module.exports = { ...require('timers/promises') }
