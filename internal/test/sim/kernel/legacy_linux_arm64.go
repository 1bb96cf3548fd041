package kernel

// legacyServices are the calls that only older architectures have.
func legacyServices() map[uintptr]service { return nil }
