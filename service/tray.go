package service

// TrayFlag is the flag of the command tray for its start at login.
const TrayFlag = "if-folders"
