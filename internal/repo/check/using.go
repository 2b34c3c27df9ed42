package main

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// selectUsing returns the arguments with which go test runs the root module's tests whose code matches a
// pattern, directly or in a helper or table of their package's test files. The code has no white space.
func selectUsing(pattern string) ([]string, error) {
	uses, err := regexp.Compile(pattern)
	if err != nil {
		return nil, err
	}
	packages, err := listPackages()
	if err != nil {
		return nil, err
	}
	var tests, patterns []string
	for _, p := range packages {
		if p.module != "." || p.tags() != "" {
			continue
		}
		var all []declaration
		for _, name := range p.testFiles {
			source, err := os.ReadFile(path.Join(p.dir, name))
			if err != nil {
				return nil, err
			}
			all = append(all, declarations(string(source))...)
		}
		others := slices.DeleteFunc(slices.Clone(all), func(d declaration) bool {
			return uses.MatchString(strings.Join(d.tokens, ""))
		})
		if found := affectedTests(others, all); len(found) > 0 {
			tests, patterns = append(tests, found...), append(patterns, p.pattern())
		}
	}
	if len(tests) == 0 {
		return nil, fmt.Errorf("no test uses %s", pattern)
	}
	return append([]string{"-run", "^(" + strings.Join(tests, "|") + ")$"}, patterns...), nil
}
