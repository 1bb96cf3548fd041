package main

// The tests under Wine run on Linux. They build this test binary for Windows, and run it twice: as resonate.exe, and as
// user.exe, which does there what a user's programs would do. These are the calls from a test to user.exe.
// Their types are aliases, because package rpc refuses a name that is not exported.

// A windowsCall has the arguments of any call. Paths are relative to the folder.
type windowsCall = struct {
	Path, To string
	Data     []byte
	Append   bool
	Args     []string
	Env      []string
}

// A windowsResult has the results of any call.
type windowsResult = struct {
	Old, New []byte // the content that the call has replaced or removed, and the one that it has left
	Output   string // of a command
	Code     int    // its exit code
}
