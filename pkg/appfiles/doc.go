// Package appfiles recognises the files that git, SQLite, editors and desktops keep on disk: which are of use only
// together, which accompany another file, which are swap or lock files, and which are in a trash. It is pure.
package appfiles
