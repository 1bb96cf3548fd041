package syncproto

// An Availability says whether the sender of an announcement can supply the content of the file. The numbers are part
// of the format. An unknown one counts as SupplyUsual.
type Availability uint8

// The values of Supply.
const (
	// SupplyUsual says that it can.
	SupplyUsual Availability = 0
	// SupplyNone says that it only knows of the version.
	SupplyNone Availability = 1
	// SupplyCached says that it can, although it is lazy.
	SupplyCached Availability = 2
	// SupplyUploading says that it has the only copy, and is sending it to a node that keeps it. Only lazy nodes are
	// reported. It holds until Announcements.UploadsEnded.
	SupplyUploading Availability = 3
)
