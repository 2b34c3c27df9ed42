package console

import (
	"strings"

	"weir/client/where"
)

const (
	maxColumns = 12
	cellLength = 200 // bytes of text
	noColumns  = "-"
)

// parseColumns reads paths that are separated by commas. The default is the fields of the filter.
func parseColumns(text string, filter *where.Filter) (paths []*where.Path, err error) {
	if text == noColumns {
		return nil, nil
	}
	if text == "" {
		for _, p := range filter.Paths() {
			if p.String() != "@key" && len(paths) < maxColumns { // the key always has a column
				paths = append(paths, p)
			}
		}
		return paths, nil
	}
	for _, typed := range splitUnquoted(text) {
		p, err := where.ParsePath(strings.TrimSpace(typed))
		if err != nil {
			return nil, invalid("A column is invalid. %s", sentence(err.Error()))
		}
		if paths = append(paths, p); len(paths) > maxColumns {
			return nil, invalid("Enter at most %d columns.", maxColumns)
		}
	}
	return paths, nil
}

// splitUnquoted splits a text at the commas outside quotation marks.
func splitUnquoted(text string) (parts []string) {
	begin, quote := 0, byte(0)
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '"' || c == '\'':
			quote = c
		case c == ',':
			parts, begin = append(parts, text[begin:i]), i+1
		}
	}
	return append(parts, text[begin:])
}

// cells returns a record's value for each column.
func cells(columns []*where.Path, r where.Record) []content {
	all := make([]content, len(columns))
	for i, p := range columns {
		values := p.Values(r)
		if len(values) == 0 {
			all[i].Text = "–"
			continue
		}
		all[i] = describe([]byte(strings.Join(values, ", ")), cellLength)
	}
	return all
}
