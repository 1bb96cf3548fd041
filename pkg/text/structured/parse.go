package structured

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
	"github.com/tidwall/pretty"
	"go.yaml.in/yaml/v4"
	"gopkg.in/ini.v1"

	"resonate/pkg/text/textmerge"
)

// One side comes from a peer. The recursive parsers limit their depth, and these limits bound the rest.
const (
	maxTOMLKeys  = 20_000  // the search for repeated keys takes quadratic time
	maxYAMLBytes = 1 << 20 // the nodes can take a hundred times the size of the text
	maxINILines  = 10_000  // the search for repeated keys takes quadratic time
	maxINIBytes  = 1 << 20 // and so does a value of many lines
)

var errOtherFormat = errors.New("it has another format")

func parseJSON(text []byte) (repeats, error) {
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil { // unlike Token, it limits the depth
		return nil, err
	}
	d, r := json.NewDecoder(bytes.NewReader(text)), make(repeats)
	d.UseNumber()
	return r, r.addJSON(d)
}

// parseJSONWithComments also accepts trailing commas.
func parseJSONWithComments(text []byte) (repeats, error) { return parseJSON(pretty.Spec(text)) }

// addJSON reads the next value of a valid text.
func (r repeats) addJSON(d *json.Decoder) error {
	first, err := d.Token()
	if _, nested := first.(json.Delim); !nested {
		return err
	}
	seen := make(map[string]bool)
	for d.More() {
		if first == json.Delim('{') {
			key, err := d.Token()
			if err != nil {
				return err
			}
			r.add(seen, key.(string))
		}
		if err := r.addJSON(d); err != nil {
			return err
		}
	}
	_, err = d.Token()
	return err
}

// parseTOML counts no repeats, since they are errors.
func parseTOML(text []byte) (repeats, error) {
	var p unstable.Parser
	keys := 0
	for p.Reset(text); p.NextExpression(); {
		keys += countTOMLKeys(p.Expression())
	}
	if err := p.Error(); err != nil {
		return nil, err
	}
	if keys > maxTOMLKeys {
		return nil, textmerge.ErrTooLarge
	}
	return nil, toml.Unmarshal(text, new(map[string]any))
}

// countTOMLKeys also counts the arrays and tables that have no name.
func countTOMLKeys(n *unstable.Node) (keys int) {
	if n.Kind == unstable.Key || n.Kind == unstable.InlineTable || n.Kind == unstable.Array {
		keys++
	}
	for children := n.Children(); children.Next(); {
		keys += countTOMLKeys(children.Node())
	}
	return keys
}

var (
	errXMLRoot = errors.New("it is not a single root element")
	xmlEntity  = regexp.MustCompile(`<!ENTITY\s+(\S+)`)
)

// parseXML takes attributes as keys. Only a schema could tell whether an element may repeat.
func parseXML(text []byte) (repeats, error) {
	d := xml.NewDecoder(bytes.NewReader(bytes.ToValidUTF8(text, []byte("_")))) // markup is ASCII in legacy encodings too
	d.CharsetReader = func(_ string, in io.Reader) (io.Reader, error) { return in, nil }
	d.Entity = make(map[string]string)
	r, depth, roots := make(repeats), 0, 0
	for {
		token, err := d.Token()
		switch {
		case err == io.EOF && roots == 1:
			return r, nil
		case err == io.EOF:
			return nil, errXMLRoot
		case err != nil:
			return nil, err
		}
		switch t := token.(type) {
		case xml.StartElement:
			if depth++; depth == 1 {
				roots++
			}
			r.addAttributes(t.Attr)
		case xml.EndElement:
			depth--
		case xml.CharData:
			if depth == 0 && len(bytes.TrimSpace(t)) > 0 {
				return nil, errXMLRoot
			}
		case xml.Directive:
			for _, declared := range xmlEntity.FindAllSubmatch(t, -1) {
				d.Entity[string(declared[1])] = "" // never expanded
			}
		}
	}
}

// maxNamespace is how much of the name of a namespace or section counts. A text states it once, for any number of keys.
const maxNamespace = 128

func (r repeats) addAttributes(attrs []xml.Attr) {
	seen := make(map[string]bool)
	for _, a := range attrs {
		r.add(seen, a.Name.Space[:min(len(a.Name.Space), maxNamespace)]+":"+a.Name.Local)
	}
}

func parseYAML(text []byte) (repeats, error) { return readYAML(text, false) }

// parseYAMLMappings is for a file whose name does not say that it is YAML. Nearly any text is a valid scalar.
func parseYAMLMappings(text []byte) (repeats, error) {
	if len(text) > maxYAMLBytes {
		return nil, errOtherFormat
	}
	return readYAML(text, true)
}

// readYAML reads all documents as nodes, which expands no alias and accepts any tag.
func readYAML(text []byte, onlyMappings bool) (repeats, error) {
	if len(text) > maxYAMLBytes {
		return nil, textmerge.ErrTooLarge
	}
	d, r := yaml.NewDecoder(bytes.NewReader(text)), make(repeats)
	for {
		var document yaml.Node
		if err := d.Decode(&document); err == io.EOF {
			return r, nil
		} else if err != nil {
			return nil, err
		}
		if onlyMappings && (len(document.Content) == 0 || !isBlockMapping(document.Content[0])) {
			return nil, errOtherFormat
		}
		r.addYAML(&document)
	}
}

// isBlockMapping is false for a mapping in braces, which may be invalid JSON.
func isBlockMapping(n *yaml.Node) bool {
	return n.Kind == yaml.MappingNode && n.Style&yaml.FlowStyle == 0
}

func (r repeats) addYAML(n *yaml.Node) {
	seen := make(map[string]bool)
	for i, child := range n.Content {
		if isKey := n.Kind == yaml.MappingNode && i%2 == 0; isKey && child.Kind == yaml.ScalarNode {
			r.add(seen, child.Value)
		}
		r.addYAML(child)
	}
}

var (
	yamlFrontMatter = regexp.MustCompile(`(?ms)\A---[ \t\r]*\n(.*?)^(?:---|\.\.\.)[ \t\r]*$`)
	tomlFrontMatter = regexp.MustCompile(`(?ms)\A\+\+\+[ \t\r]*\n(.*?)^\+\+\+[ \t\r]*$`)
)

// parseFrontMatter reads the block of properties with which a note or a page begins.
func parseFrontMatter(text []byte) (repeats, error) {
	if block := yamlFrontMatter.FindSubmatch(text); block != nil {
		return parseYAML(block[1])
	}
	if block := tomlFrontMatter.FindSubmatch(text); block != nil {
		return parseTOML(block[1])
	}
	return nil, errOtherFormat
}

var (
	iniFirstSection = regexp.MustCompile(`\A(?:\s|[#;].*\n)*\[[^\[\]\n]+\][ \t\r]*\n`)
	iniEmptyValue   = regexp.MustCompile(`(?m)[=:][ \t\r]*$`)
)

// parseINI takes sections as keys too. A text that begins with a section may have any other lines, since there are many
// dialects. Otherwise each line must be a section, a comment or KEY=VALUE.
func parseINI(text []byte) (repeats, error) {
	options := ini.LoadOptions{
		KeyValueDelimiters: "=", InsensitiveKeys: true, IgnoreContinuation: true, IgnoreInlineComment: true,
		AllowShadows: true, AllowDuplicateShadowValues: true, AllowNonUniqueSections: true,
	}
	tooLarge := errOtherFormat
	if iniFirstSection.Match(text) {
		options.KeyValueDelimiters, options.SkipUnrecognizableLines, tooLarge = "=:", true, textmerge.ErrTooLarge
	}
	if len(text) > maxINIBytes || bytes.Count(text, []byte("\n")) > maxINILines {
		return nil, tooLarge
	}
	file, err := ini.LoadSources(options, iniEmptyValue.ReplaceAll(text, []byte("${0}_"))) // the library lists no empty values
	if err != nil {
		return nil, err
	}
	r, sections := make(repeats), make(map[string]bool)
	for i, section := range file.Sections() {
		name, keys := fmt.Sprintf("[%.*s]", maxNamespace, section.Name()), make(map[string]bool)
		if i > 0 { // the first has the keys outside of any section
			r.add(sections, name)
		}
		for _, key := range section.Keys() {
			for range key.ValueWithShadows() {
				r.add(keys, name+" "+key.Name())
			}
		}
	}
	return r, nil
}
