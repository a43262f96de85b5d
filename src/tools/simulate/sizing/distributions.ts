/**
 * Random distributions for simulated loads. They use only basic arithmetic, because Math.log and
 * Math.exp may differ between Node.js versions.
 */

/** Returns a number in [0, 1). */
export type Random = () => number
/** Draws a random duration in milliseconds. */
export type Distribution = (random: Random) => number

/** The 99th percentile of the standard normal distribution. */
const zScore99 = 2.326347874040841

/** The natural logarithm of a positive number. */
export function ln(x: number): number {
  let [mantissa, doublings] = [x, 0]
  for (; mantissa > 1.5; mantissa /= 2) doublings++
  for (; mantissa < 0.75; mantissa *= 2) doublings--
  const s = (mantissa - 1) / (mantissa + 1)
  let [sum, power] = [0, s]
  for (let n = 1; n < 30; n += 2) {
    sum += power / n
    power *= s * s
  }
  return 2 * sum + doublings * Math.LN2
}

/** e to the power of x. */
export function exp(x: number): number {
  const doublings = Math.round(x / Math.LN2)
  const remainder = x - doublings * Math.LN2
  let [sum, term] = [1, 1]
  for (let n = 1; n < 20; n++) {
    term *= remainder / n
    sum += term
  }
  for (let n = 0; n < Math.abs(doublings); n++) sum *= doublings > 0 ? 2 : 0.5
  return sum
}

/** The exponential (memoryless) distribution. */
export function exponential(mean: number): Distribution {
  return (random) => -ln(1 - random()) * mean
}

/** The log-normal distribution with this median and 99th percentile. */
export function lognormal(median: number, p99: number): Distribution {
  const deviation = ln(p99 / median) / zScore99
  return (random) => median * exp(deviation * drawStandardNormal(random))
}

/** Picks one of the durations uniformly at random. */
export function pickUniformly(times: readonly number[]): Distribution {
  return (random) => times[Math.floor(random() * times.length)] as number
}

/** Draws from the standard normal distribution by Marsaglia's polar method. */
function drawStandardNormal(random: Random): number {
  for (;;) {
    const [x, y] = [2 * random() - 1, 2 * random() - 1]
    const square = x * x + y * y
    if (square > 0 && square < 1) return x * Math.sqrt((-2 * ln(square)) / square)
  }
}
