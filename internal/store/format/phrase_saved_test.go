package format

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"unicode/utf16"
)

const savedPhrase = "1N4B-K6TW-AFGN-DS0M-MC9T-EHCK-ANN0-1E1A-72A3"

func TestPhrasesAsPeopleSaveThem(t *testing.T) {
	for _, text := range []string{
		`"` + savedPhrase + `"`,
		"\ufeff" + savedPhrase + "\r\n",
		"“" + strings.ReplaceAll(savedPhrase, "-", " – ") + "”.",
		savedPhrase[:22] + "\r\n" + savedPhrase[22:],
		"# Bücher, 2026\n\nRecovery phrase: " + strings.ToLower(savedPhrase) + " (keep it safe)\n",
	} {
		little, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text)))
		big, _ := binary.Append(nil, binary.BigEndian, utf16.Encode([]rune(text)))
		for _, saved := range []string{text, string(little), string(big)} {
			if p, err := FindPhrase(saved); err != nil || p.Text() != savedPhrase {
				t.Errorf("%q: got %s and %v", saved, p.Text(), err)
			}
			if _, err := FindPhrase(strings.Replace(saved, "7", "8", 1)); !errors.Is(err, errTypo) {
				t.Errorf("%q with a wrong digit: got %v, want a typing error", saved, err)
			}
		}
	}
}

func FuzzFindPhrase(f *testing.F) {
	f.Add("phrase:", "\xff\x00")
	f.Fuzz(func(t *testing.T, before, after string) {
		if _, err := FindPhrase(before + " " + savedPhrase + " " + after); err != nil {
			t.Fatal(err)
		}
	})
}
