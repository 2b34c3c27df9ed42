package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// links matches the target of a link in Markdown, without the name of a section.
var links = regexp.MustCompile(`\]\(([^)#\s]+)`)

// linkedFiles returns a page below the current directory and all files to which it links, directly
// or through other pages.
func linkedFiles(page string) ([]string, error) {
	files := []string{page}
	for i := 0; i < len(files); i++ {
		if filepath.Ext(files[i]) != ".md" {
			continue
		}
		text, err := os.ReadFile(files[i])
		if err != nil {
			return nil, err
		}
		for _, link := range links.FindAllStringSubmatch(string(text), -1) {
			if strings.Contains(link[1], "://") {
				continue
			}
			found, err := filesBelow(filepath.Join(filepath.Dir(files[i]),
				filepath.FromSlash(link[1])))
			if err != nil {
				return nil, err
			}
			for _, file := range found {
				if !slices.Contains(files, file) {
					files = append(files, file)
				}
			}
		}
	}
	return files, nil
}

// generated are the directories that running an example leaves in it.
var generated = []string{"node_modules", "target", "__pycache__", ".mypy_cache", ".pytest_cache", ".ruff_cache"}

// filesBelow returns the source files in a directory, or a file itself.
func filesBelow(path string) ([]string, error) {
	var files []string
	err := filepath.WalkDir(path, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files = append(files, path)
		} else if err == nil && slices.Contains(generated, d.Name()) {
			return fs.SkipDir
		}
		return err
	})
	return files, err
}
