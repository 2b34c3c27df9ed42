package tools

import "strings"

// printTable prints rows under their titles. As in Kafka, the columns are padded and end with a
// tab.
func (s Streams) printTable(titles []string, rows [][]string) {
	widths := make([]int, len(titles))
	all := append([][]string{titles}, rows...)
	for _, row := range all {
		for i, cell := range row {
			widths[i] = max(widths[i], length(cell))
		}
	}
	var b strings.Builder
	for _, row := range all {
		for i, cell := range row {
			b.WriteString(cell + strings.Repeat(" ", widths[i]-length(cell)) + "\t")
		}
		b.WriteByte('\n')
	}
	_, _ = s.Out.Write([]byte(b.String()))
}
