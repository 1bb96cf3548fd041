package index

import (
	"testing"

	"resonate/internal/test/level"
)

func TestMain(m *testing.M) {
	level.InMemory()
	m.Run()
}
