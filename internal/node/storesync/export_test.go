package storesync

// Urge asks for a head, as soon as the last such request is taken.
func (s *Store) Urge() { s.interrupt <- struct{}{} }
