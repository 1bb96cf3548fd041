//go:build !linux || portable

package watcher

// closes reports nothing on this system: only Linux has an event for it.
type closes struct{ ready chan struct{} }

func openCloses() *closes { return &closes{} }

func (c *closes) add(string)                    {}
func (c *closes) remove(string)                 {}
func (c *closes) take() (map[string]bool, bool) { return nil, false }
func (c *closes) yield() bool                   { return false }
func (c *closes) close()                        {}
