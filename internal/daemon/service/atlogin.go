package service

import "path/filepath"

// This file has the names that the entries for the start at login share with the programs that they start.

// TrayFlag is the flag of the command tray for its start at login.
const TrayFlag = "if-folders"

// On Windows, the supervisor and the host run from copies of the program with these names.
const supervisorCopy, hostCopy = "resonatew.exe", "resonate.exe"

// CommandProgram returns the program that runs commands for the given one. They differ for the copy without a console
// that Windows starts at login.
func CommandProgram(program string) string {
	if dir, name := filepath.Split(program); name == supervisorCopy {
		return dir + hostCopy
	}
	return program
}
