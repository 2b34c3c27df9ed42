package container

import (
	"slices"
	"strings"

	"weir/config"
)

// indicatedImage returns the image that the variables were written for.
func indicatedImage(v variables) image {
	for _, row := range images {
		for _, sign := range row.signs {
			for name := range v {
				if name == sign || strings.HasSuffix(sign, "_") && strings.HasPrefix(name, sign) {
					return row
				}
			}
		}
	}
	return images[slices.IndexFunc(images, func(row image) bool { return row.name == assumedImage })]
}

// withFallbacks returns the sources for the variables. If those are not a valid configuration, it adds
// the image's fallbacks: all, as the image would, or else the longest prefix that is valid. If none
// is, the broker's error is about what the user has written.
func (row image) withFallbacks(environ []string, sourcesOf func([]string) ([]config.Source, error)) ([]config.Source, error) {
	isValid := func(sources []config.Source) bool {
		_, _, err := config.Resolve(sources...)
		return err == nil
	}
	isFile := func(s config.Source) bool { return len(s.Values) > 0 } // variables would override it
	own, err := sourcesOf(environ)
	if err != nil || len(row.fallbacks) == 0 || slices.ContainsFunc(own, isFile) || isValid(own) {
		return own, err
	}
	given := parse(environ)
	missing := slices.DeleteFunc(slices.Clone(row.fallbacks), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return given[name] != "" || given[name+"_FILE"] != ""
	})
	for ; len(missing) > 0; missing = missing[:len(missing)-1] {
		if completed, err := sourcesOf(slices.Concat(environ, missing)); err == nil && isValid(completed) {
			return append(completed, config.Source{}.WithWarning(config.Warning{Notice: true,
				Text: "the variables are incomplete, so these defaults of " + row.name + " apply: " + strings.Join(missing, " ")})), nil
		}
	}
	return own, nil
}
