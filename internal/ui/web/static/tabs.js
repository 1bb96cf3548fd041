// A browser allows six connections to one address, for all its tabs together. So tabs share their streams.

// share has one tab at a time run produce, and calls show in all tabs with what that publishes. It returns when this
// tab has had its turn. A tab calls join before it shows the values of a new turn of another.
export async function share(name, { produce, join, show }) {
  const channel = new BroadcastChannel(name)
  let own, turn, joined
  channel.onmessage = async ({ data }) => {
    if (!data) return own && channel.postMessage(own)
    if (data.turn !== turn) [turn, joined] = [data.turn, join().catch(() => {})] // its own turn reports a failure
    await joined
    show(data.value)
  }
  channel.postMessage(null) // asks for the latest value
  const id = crypto.randomUUID()
  await navigator.locks.request(name, () => produce(value => {
    channel.postMessage(own = { turn: id, value })
    show(value)
  })).finally(() => channel.close())
}

// inTurn runs work in one tab at a time. Its signal aborts when another tab waits, as soon as mayEnd returns true.
export const inTurn = (name, signal, mayEnd, work) => navigator.locks.request(name, { signal }, async () => {
  const end = new AbortController()
  signal.onabort = () => end.abort()
  const timer = setInterval(async () => mayEnd() && (await navigator.locks.query()).pending.some(l => l.name === name) && end.abort(), 500)
  try {
    await work(end.signal)
  } catch (e) {
    if (!end.signal.aborted) throw e
  } finally {
    clearInterval(timer)
  }
})
