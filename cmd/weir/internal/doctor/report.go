package doctor

import (
	"fmt"
	"io"
	"strings"
)

// PrintContact prints a line about an attempt to connect.
func PrintContact(out io.Writer, c *Contact) {
	who := "bootstrap server"
	if c.Node >= 0 {
		who = fmt.Sprintf("broker %d", c.Node)
	}
	if c.Failed != Done {
		fmt.Fprintf(out, "FAILED  %s %s: %s\n", who, c.Address, c.Failure())
		return
	}
	fmt.Fprintf(out, "ok      %s %s", who, c.Address)
	if c.Node < 0 {
		fmt.Fprintf(out, ": cluster %s", c.ClusterID)
		if oldest := OldestClient(c.APIs); oldest != "" {
			fmt.Fprintf(out, ", for clients of Kafka %s or newer", strings.TrimPrefix(oldest, "v"))
		}
	}
	fmt.Fprintln(out)
}

// Failure says which step has failed and why, or returns "".
func (c *Contact) Failure() string {
	if c.Failed == Done {
		return ""
	}
	return fmt.Sprintf("%s: %v", steps[c.Failed], reason(c.Err))
}

// PrintProblems prints what is wrong and what to change.
func PrintProblems(out io.Writer, all []Problem) {
	if len(all) == 0 {
		fmt.Fprintln(out,
			"\nNo problem found: a client with this configuration can connect to every broker.")
		return
	}
	for _, p := range all {
		fmt.Fprintf(out, "\nProblem: %s.\n", p.Cause)
		wrap(out, "  ", p.What)
		fmt.Fprintln(out, "What to change:")
		for line := range strings.SplitSeq(p.Change, "\n") {
			if strings.HasPrefix(line, " ") { // a command to copy
				fmt.Fprintln(out, "  "+line)
			} else {
				wrap(out, "  ", line)
			}
		}
	}
}

// width is the maximum length of printed lines. Longer words are not broken, so that settings can
// be copied.
const width = 100

func wrap(out io.Writer, indent, text string) {
	line := indent
	for _, word := range strings.Fields(text) {
		if len(line) > len(indent) {
			if len(line)+1+len(word) > width {
				fmt.Fprintln(out, line)
				line = indent
			} else {
				line += " "
			}
		}
		line += word
	}
	fmt.Fprintln(out, line)
}
