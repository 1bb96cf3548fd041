package index

import (
	"testing"

	"resonate/internal/level"
)

func TestMain(m *testing.M) {
	level.InMemory()
	m.Run()
}
