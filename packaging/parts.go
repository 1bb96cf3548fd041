package main

import (
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A module is a dependency whose code is in the program.
type module struct {
	path, version string
	registry      string   // as package URLs name it
	texts         []string // its licence and notices
}

// modulesOf returns the modules in a program, and the Go library, with their licences. A module without one is an
// error.
func modulesOf(t target, info *buildinfo.BuildInfo) ([]module, error) {
	format := "{{with .Module}}{{.Path}}\t{{.Version}}\t{{.Dir}}{{end}}"
	list, err := run([]string{"GOOS=" + t.os, "GOARCH=" + t.arch}, "go", "list", "-deps", "-f", format, "./cmd/resonate")
	if err != nil {
		return nil, err
	}
	root, err := run(nil, "go", "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	lines := strings.Split(list, "\n")
	slices.Sort(lines)
	lines = append([]string{"std\t" + strings.TrimPrefix(info.GoVersion, "go") + "\t" + strings.TrimSpace(root)}, slices.Compact(lines)...)
	var out []module
	for _, line := range lines {
		parts := strings.Split(line, "\t")
		if len(parts) != 3 {
			continue // a package of the Go library
		}
		m := module{path: parts[0], version: parts[1], registry: "golang"}
		if m.texts, err = licencesIn(parts[2]); err != nil {
			return nil, fmt.Errorf("%s: %w", m.path, err)
		}
		out = append(out, m)
	}
	scripts, err := scriptsOf("internal/ui/web/static/vendor")
	return append(out, scripts...), err
}

// scriptsOf returns the modules of the npm registry that are in a folder: NAME.LICENSE each, with their versions in its
// README.md.
func scriptsOf(dir string) ([]module, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.LICENSE"))
	if err != nil || len(paths) == 0 {
		return nil, errors.Join(err, fmt.Errorf("%s has no licences", dir))
	}
	versions, err := os.ReadFile(filepath.Join(dir, "README.md"))
	if err != nil {
		return nil, err
	}
	var out []module
	for _, path := range paths {
		name := strings.TrimSuffix(filepath.Base(path), ".LICENSE")
		version := regexp.MustCompile(name + ` (\d+\.\d+\.\d+)`).FindSubmatch(versions)
		text, err := os.ReadFile(path)
		if err != nil || version == nil {
			return nil, errors.Join(err, fmt.Errorf("%s: no version in %s", name, dir))
		}
		out = append(out, module{path: name, version: string(version[1]), registry: "npm", texts: []string{strings.TrimSpace(string(text))}})
	}
	return out, nil
}

// licencesIn reads the licence files of a folder.
func licencesIn(dir string) ([]string, error) {
	var texts []string
	for _, pattern := range []string{"LICEN[SC]E*", "COPYING*", "NOTICE*"} {
		paths, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			return nil, err
		}
		for _, path := range paths {
			if st, err := os.Stat(path); err == nil && st.IsDir() {
				continue // a REUSE directory beside the licence file
			}
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			texts = append(texts, strings.TrimSpace(string(text)))
		}
	}
	if len(texts) == 0 {
		return nil, errors.New("it has no licence")
	}
	return texts, nil
}

// licenceTexts is one text with the licences of all modules, each text once.
func licenceTexts(modules []module) string {
	var order []string
	has := map[string][]string{}
	for _, m := range modules {
		for _, text := range m.texts {
			if has[text] == nil {
				order = append(order, text)
			}
			has[text] = append(has[text], strings.TrimSpace(m.path+" "+m.version))
		}
	}
	var b strings.Builder
	b.WriteString("The program resonate includes code from these modules, under these licences.\n")
	for _, text := range order {
		fmt.Fprintf(&b, "\n%s\n%s\n\n%s\n", strings.Repeat("=", 80), strings.Join(has[text], "\n"), text)
	}
	return b.String()
}

// licenceNames identifies a licence by a phrase in it. More specific phrases come first.
var licenceNames = []struct{ words, id string }{
	{"Mozilla Public License", "MPL-2.0"},
	{"Apache License", "Apache-2.0"},
	{"CC0 1.0 Universal", "CC0-1.0"},
	{"Neither the name", "BSD-3-Clause"},
	{"Redistributions of source code", "BSD-2-Clause"},
	{"Permission is hereby granted, free of charge", "MIT"},
}

// licence returns the SPDX identifier of a module's licence, or "" if it is not in licenceNames.
func (m module) licence() string {
	for _, known := range licenceNames {
		if strings.Contains(strings.Join(strings.Fields(m.texts[0]), " "), known.words) {
			return known.id
		}
	}
	return ""
}

// A part is a component in a CycloneDX list.
type part struct {
	Type     string        `json:"type"`
	Name     string        `json:"name"`
	Version  string        `json:"version,omitempty"`
	PURL     string        `json:"purl,omitempty"`
	Licences []partLicence `json:"licenses,omitempty"`
}

type partLicence struct {
	Licence struct {
		ID string `json:"id"`
	} `json:"license"`
}

func partOf(kind string, m module) part {
	p := part{Type: kind, Name: m.path, Version: m.version, PURL: "pkg:" + m.registry + "/" + m.path + "@" + m.version}
	if id := m.licence(); id != "" {
		l := partLicence{}
		l.Licence.ID = id
		p.Licences = []partLicence{l}
	}
	return p
}

// writeParts writes the list of what is in the program (SBOM), as CycloneDX 1.5.
func (r *release) writeParts(out string) error {
	var list struct {
		Format   string `json:"bomFormat"`
		Spec     string `json:"specVersion"`
		Version  int    `json:"version"`
		Metadata struct {
			Time string `json:"timestamp"`
			Of   part   `json:"component"`
		} `json:"metadata"`
		Parts []part `json:"components"`
	}
	list.Format, list.Spec, list.Version = "CycloneDX", "1.5", 1
	list.Metadata.Time = r.time.UTC().Format("2006-01-02T15:04:05Z")
	for _, m := range r.modules {
		if m.path == "resonate" {
			m.version = "v" + r.version
			list.Metadata.Of = partOf("application", m)
			continue
		}
		list.Parts = append(list.Parts, partOf("library", m))
	}
	data, err := json.MarshalIndent(list, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(out, r.name()+".cdx.json"), append(data, '\n'), 0o644)
}
