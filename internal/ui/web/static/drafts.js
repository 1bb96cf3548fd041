// Text that the user has typed, and not saved. It outlives its form, and a reload. Closing the tab needs a confirmation.
import { useState } from './vendor/hooks.mjs'

function stored() {
  try { return JSON.parse(sessionStorage.drafts) } catch { return [] }
}

export const drafts = new Map(stored())

function store() {
  try {
    sessionStorage.removeItem('drafts')
    if (drafts.size) sessionStorage.drafts = JSON.stringify([...drafts])
  } catch {} // if the browser has no room, only the confirmation protects them
}

addEventListener('pagehide', store)
document.addEventListener('visibilitychange', store) // a phone drops a hidden tab without an event
addEventListener('beforeunload', e => { if (drafts.size) e.preventDefault() })

// useDraft is useState for a value that is kept for as long as isUnsaved says.
export function useDraft(key, initial, isUnsaved) {
  const [state] = useState({ value: drafts.get(key) ?? initial }), [, draw] = useState()
  return [state.value, next => {
    state.value = typeof next === 'function' ? next(state.value) : next
    if (state.value && isUnsaved(state.value)) drafts.set(key, state.value)
    else drafts.delete(key)
    draw({})
  }]
}
