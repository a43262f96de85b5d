import { getServerSideProps as props } from '../table'

export { Table as default } from '../table'

const neverNotified = new Int32Array(new SharedArrayBuffer(4))

/** Blocks the process for 50 ms, like `/slow` in the other apps. */
export const getServerSideProps = () => {
  Atomics.wait(neverNotified, 0, 0, 50)
  return props()
}
