package control

// fileEffort is roughly how many bytes can be transferred in the time that creating one file takes.
const fileEffort = 32 << 10

// Effort weighs files and bytes into one measure of a transfer, for its progress bar and its time left.
func Effort(files int, bytes int64) float64 { return float64(files)*fileEffort + float64(bytes) }
