package replica

// Overtaken implements permits.Host.
func (h permitsHost) Overtaken(path string) bool {
	p := h.r.at(path)
	return p.change != nil && len(p.incoming) > 0
}
