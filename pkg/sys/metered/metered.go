// Package metered asks the system whether the machine's connection to the internet is metered.
package metered

import (
	"sync"
	"time"
)

// answerAge is how long an answer is used again.
const answerAge = time.Second

// A Monitor asks only when it is asked, so it costs nothing at rest, and is never behind a change of the network by
// more than a second. It is safe for concurrent use, and the zero value is ready.
type Monitor struct {
	mu      sync.Mutex
	asked   time.Time
	metered bool
}

// Metered returns the system's answer, or its last one if it does not answer now. bus is the address of the system bus,
// or "" if there is none.
func (m *Monitor) Metered(bus string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.asked) > answerAge {
		if metered, err := ask(bus); err == nil {
			m.metered = metered
		}
		m.asked = time.Now()
	}
	return m.metered
}
