package appfiles

import (
	"slices"
	"strings"
)

// compiledMagics begin the files that compilers and linkers write.
var compiledMagics = []string{
	"\x7fELF", "\xcf\xfa\xed\xfe", "MZ\x90\x00", // programs, libraries and objects of Unix, macOS and Windows
	"!<arch>\n", "!<thin>\n", // static libraries
	"\xca\xfe\xba\xbe", "\x00asm", "BC\xc0\xde", // Java, WebAssembly and LLVM
}

// IsCompiled reports whether the file is compiled code.
func (h Header) IsCompiled() bool { return slices.ContainsFunc(compiledMagics, h.begins) }

// IsPDF reports whether the file is a PDF.
func (h Header) IsPDF() bool { return h.begins("%PDF-") }

func (h Header) begins(magic string) bool { return strings.HasPrefix(string(h[:]), magic) }
