// The page's icons: one stroked path each, on a grid of 24 by 24.
import { h } from './vendor/preact.mjs'

const circle = 'M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18z'

const paths = {
  folder: 'M3 7a2 2 0 0 1 2-2h4l2 2.500h8a2 2 0 0 1 2 2V17a2 2 0 0 1-2 2H5a2 2 0 0 1-2-2z',
  file: 'M7 3h7l5 5v11a2 2 0 0 1-2 2H7a2 2 0 0 1-2-2V5a2 2 0 0 1 2-2zM14 3v5h5',
  machine: 'M5 4h14a2 2 0 0 1 2 2v8a2 2 0 0 1-2 2H5a2 2 0 0 1-2-2V6a2 2 0 0 1 2-2zM8 20h8M12 16v4',
  phone: 'M9 3h6a2 2 0 0 1 2 2v14a2 2 0 0 1-2 2H9a2 2 0 0 1-2-2V5a2 2 0 0 1 2-2zM11 18h2',
  store: 'M4 6c0-4 16-4 16 0s-16 4-16 0v12c0 4 16 4 16 0V6M4 12c0 4 16 4 16 0',
  ok: circle + 'M8 12.500l2.800 2.800L16 9.500',
  warn: 'M12 4 2.500 20h19zM12 10v4.500M12 17.300v.100',
  info: circle + 'M12 11v5M12 8v.100',
  sync: 'M4 11a8 8 0 0 1 14.500-3.500M19 3v5h-5M20 13a8 8 0 0 1-14.500 3.500M5 21v-5h5',
  pause: 'M9 5v14M15 5v14',
  play: 'M7 5v14l12-7z',
  stop: 'M6 6h12v12H6z',
  plus: 'M12 5v14M5 12h14',
  join: 'M14 4h4a2 2 0 0 1 2 2v12a2 2 0 0 1-2 2h-4M3 12h12M11 8l4 4-4 4',
  share: 'M12 15V4M8 8l4-4 4 4M5 13v5a2 2 0 0 0 2 2h10a2 2 0 0 0 2-2v-5',
  undo: 'M8 5 4 9l4 4M4 9h10a5.500 5.500 0 0 1 0 11h-3',
  conflict: 'M12 21v-7L6 8V3M12 14l6-6V3M3.500 5.500 6 3l2.500 2.500M15.500 5.500 18 3l2.500 2.500',
  pin: 'M8 3h8M9.500 3v6L6 14h12l-3.500-5V3M12 14v7',
  lock: 'M5 11h14v9H5zM8 11V8a4 4 0 0 1 8 0v3',
  close: 'M6 6l12 12M18 6 6 18',
  download: 'M12 4v11M8 11l4 4 4-4M5 20h14',
  up: 'M12 19V5M6 11l6-6 6 6',
  right: 'M10 6l6 6-6 6',
  down: 'M6 10l6 6 6-6',
  left: 'M14 6l-6 6 6 6',
}

export const Icon = ({ name }) => h('svg', { class: 'icon', viewBox: '0 0 24 24', 'aria-hidden': 'true' }, h('path', { d: paths[name] }))
