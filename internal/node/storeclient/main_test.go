package storeclient_test

import (
	"testing"

	"resonate/internal/test/level"
)

func TestMain(m *testing.M) {
	level.InMemory()
	m.Run()
}
