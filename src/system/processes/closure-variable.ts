/** Reads state that a module of Node.js keeps to itself. */

import type { Runtime } from 'node:inspector'
import { loadBuiltinModule } from '../../common/builtins.js'

const exchangeKey = 'preforkd.closureVariable'

/**
 * Reads a variable in the scope of a function, with an inspector session inside this process. That
 * takes a few milliseconds. Returns undefined without an inspector, as under `--permission`.
 */
export function readClosureVariable(closure: unknown, variableName: string): unknown {
  const exchange: { closure: unknown; value?: unknown } = { closure }
  Reflect.set(globalThis, Symbol.for(exchangeKey), exchange)
  try {
    copyVariable(`globalThis[Symbol.for('${exchangeKey}')]`, variableName)
  } catch {
    // The value stays undefined.
  }
  Reflect.deleteProperty(globalThis, Symbol.for(exchangeKey))
  return exchange.value
}

/** `exchange` is an expression. A session in the same thread responds synchronously. */
function copyVariable(exchange: string, variableName: string): void {
  const session = new (loadBuiltinModule('inspector').Session)()
  const call = <Result>(method: string, parameters: object): Result => {
    let response: unknown
    session.post(method, parameters, (_, result) => {
      response = result
    })
    return response as Result
  }
  const propertiesOf = (object: Runtime.RemoteObject | undefined) =>
    call<Runtime.GetPropertiesReturnType>('Runtime.getProperties', {
      objectId: object?.objectId,
      ownProperties: true,
    })
  session.connect()
  try {
    const expression = `${exchange}.closure`
    const closure = call<Runtime.EvaluateReturnType>('Runtime.evaluate', { expression }).result
    const scopes = propertiesOf(closure).internalProperties?.find(
      ({ name }) => name === '[[Scopes]]',
    )
    for (const scope of propertiesOf(scopes?.value).result) {
      const variable = propertiesOf(scope.value).result.find(({ name }) => name === variableName)
      if (variable === undefined) continue
      call('Runtime.callFunctionOn', {
        objectId: closure.objectId,
        arguments: [{ objectId: variable.value?.objectId, value: variable.value?.value }],
        functionDeclaration: `function (value) { ${exchange}.value = value }`,
      })
      return
    }
  } finally {
    session.disconnect()
  }
}
