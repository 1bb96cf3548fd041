package shelf

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// deviceName matches the names that Windows reserves, with any extension.
var deviceName = regexp.MustCompile(`(?i)^(con|prn|aux|nul|conin\$|conout\$|(?:com|lpt)[0-9¹²³]) *(?:\.|$)`)

// reasonFor returns what file systems commonly object to in a name, or "". It explains a refusal, and decides nothing.
func reasonFor(name string) string {
	forbidden := strings.IndexFunc(name, func(c rune) bool { return c < ' ' || strings.ContainsRune(`\:*?"<>|`, c) })
	switch device := deviceName.FindStringSubmatch(name); {
	case forbidden >= 0 && name[forbidden] < ' ':
		return fmt.Sprintf("it contains the control character %U", name[forbidden])
	case forbidden >= 0:
		return fmt.Sprintf("it contains '%c'", name[forbidden])
	case !utf8.ValidString(name):
		return "it is not valid UTF-8"
	case strings.HasSuffix(name, "."):
		return "it ends with a dot"
	case strings.HasSuffix(name, " "):
		return "it ends with a space"
	case device != nil:
		return device[1] + " is the name of a device"
	}
	return ""
}
