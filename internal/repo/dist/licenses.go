package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// licenseName matches the files in which a library states its license.
var licenseName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|copyright|notice)`)

// writeLicenses writes the license of Weir and those of the libraries in the program for a system.
// A package with the program must contain them.
func writeLicenses(name, system, arch string) error {
	own, err := os.ReadFile("LICENSE")
	if err != nil {
		return err
	}
	list := exec.Command("go", "list", "-deps", "-f",
		"{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}", "./cmd/weir")
	list.Env = append(os.Environ(), "GOOS="+system, "GOARCH="+arch)
	lines, err := list.Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	libraries := slices.Compact(slices.Sorted(strings.Lines(string(lines))))
	libraries = append(libraries, "Go "+output("go", "env", "GOROOT"))
	var texts []string
	usedBy := map[string][]string{} // libraries by text
	for _, line := range libraries {
		library, dir, _ := strings.Cut(strings.TrimSpace(line), " ")
		if dir == "" {
			continue
		}
		text, err := licenseOf(dir)
		if err != nil {
			return fmt.Errorf("%s: %w", library, err)
		}
		if usedBy[text] == nil {
			texts = append(texts, text)
		}
		usedBy[text] = append(usedBy[text], library)
	}
	var all bytes.Buffer
	fmt.Fprintf(&all, "Weir\n\n%s", own)
	for _, text := range texts {
		fmt.Fprintf(&all, "\n\n---- %s\n\n%s", strings.Join(usedBy[text], "\n     "), text)
	}
	return os.WriteFile(filepath.Clean(name), all.Bytes(), 0o644)
}

// licenseOf returns the text of all license files in the folder of a library.
func licenseOf(dir string) (string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	for _, entry := range entries {
		if entry.IsDir() || !licenseName.MatchString(entry.Name()) {
			continue
		}
		file, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return "", err
		}
		text.Write(file)
	}
	if text.Len() == 0 {
		return "", errors.New("it has no license file in " + dir)
	}
	return text.String(), nil
}
