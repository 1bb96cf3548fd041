package tray

import (
	"bytes"
	"image"
	"image/color"
	"image/png"
	"math"

	"resonate/internal/ui/traystate"
)

// pictureSize is the width and height of an icon in pixels. The panel scales it down.
const pictureSize = 64

// A shape reports whether it covers a point. x runs to the right and y downwards, both from -1 to 1.
type shape func(x, y float64) bool

// A design is a white sign on a coloured body. Each colour has a contrast of about 3:1 with white and with a dark
// panel, so one picture serves all themes.
type design struct {
	colour     color.NRGBA
	body, sign shape
}

var (
	grey    = color.NRGBA{0x86, 0x86, 0x86, 0xff}
	designs = map[traystate.State]design{
		traystate.InSync:  {color.NRGBA{0x2e, 0x8f, 0x4a, 0xff}, disc(0.97), line(0.14, -0.46, 0.03, -0.14, 0.36, 0.46, -0.32)},
		traystate.Working: {color.NRGBA{0x2f, 0x80, 0xd4, 0xff}, func(x, y float64) bool { return turningArrow(x, y) || turningArrow(-x, -y) }, nothing},
		traystate.OnlyHere: {
			color.NRGBA{0xc2, 0x6a, 0x00, 0xff}, polygon(0, -1, 1, 0, 0, 1, -1, 0),
			union(line(0.13, 0, 0.48, 0, -0.1), polygon(0, -0.62, 0.46, -0.02, -0.46, -0.02)),
		},
		traystate.Paused: {grey, union(line(0.26, -0.45, -0.62, -0.45, 0.62), line(0.26, 0.45, -0.62, 0.45, 0.62)), nothing},
		traystate.NeedsYou: {
			color.NRGBA{0xe8, 0x48, 0x3f, 0xff}, union(polygon(0, -0.8, 0.87, 0.78, -0.87, 0.78), line(0.12, 0, -0.8, 0.87, 0.78, -0.87, 0.78, 0, -0.8)),
			union(line(0.13, 0, -0.34, 0, 0.16), line(0.15, 0, 0.57, 0, 0.58)),
		},
		traystate.Idle: {grey, func(x, y float64) bool { return disc(0.92)(x, y) && !disc(0.58)(x, y) }, nothing},
	}
)

func nothing(_, _ float64) bool { return false }

func disc(radius float64) shape { return func(x, y float64) bool { return math.Hypot(x, y) <= radius } }

func union(a, b shape) shape { return func(x, y float64) bool { return a(x, y) || b(x, y) } }

// turningArrow is the upper half of a ring, with a head at its right end.
func turningArrow(x, y float64) bool {
	return y < -0.24 && disc(0.88)(x, y) && !disc(0.54)(x, y) || polygon(0.94, -0.84, 0.94, -0.08, 0.18, -0.08)(x, y)
}

// line joins points, given as x and y in turn, with a round pen of that radius.
func line(radius float64, p ...float64) shape {
	return func(x, y float64) bool {
		for i := 0; i+3 < len(p); i += 2 {
			dx, dy := p[i+2]-p[i], p[i+3]-p[i+1]
			along := min(max(((x-p[i])*dx+(y-p[i+1])*dy)/(dx*dx+dy*dy), 0), 1)
			if math.Hypot(x-p[i]-along*dx, y-p[i+1]-along*dy) <= radius {
				return true
			}
		}
		return false
	}
}

// polygon is convex, and its corners are given clockwise.
func polygon(p ...float64) shape {
	return func(x, y float64) bool {
		for i := 0; i < len(p); i += 2 {
			next := (i + 2) % len(p)
			if (p[next]-p[i])*(y-p[i+1]) < (p[next+1]-p[i+1])*(x-p[i]) {
				return false
			}
		}
		return true
	}
}

// pictureOf returns the icon of a state as a PNG. No pixel is partly transparent, because package systray gives those
// wrong colours. The scaling smooths the edges.
func pictureOf(state traystate.State) []byte {
	d, ok := designs[state]
	if !ok { // the host is of a later release
		d = designs[traystate.Idle]
	}
	picture := image.NewNRGBA(image.Rect(0, 0, pictureSize, pictureSize))
	at := func(pixel int) float64 { return float64(2*pixel+1)/pictureSize - 1 }
	for row := range pictureSize {
		for column := range pictureSize {
			if x, y := at(column), at(row); d.sign(x, y) {
				picture.Set(column, row, color.White)
			} else if d.body(x, y) {
				picture.Set(column, row, d.colour)
			}
		}
	}
	var b bytes.Buffer
	_ = (&png.Encoder{CompressionLevel: png.NoCompression}).Encode(&b, picture) // to memory
	return b.Bytes()
}
