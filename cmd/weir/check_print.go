package main

import (
	"fmt"
	"io"

	"weir/broker/dircheck"
	"weir/cmd/weir/internal/commands"
)

// printFindings prints a report, except for its errors, to which giving up may add.
func printFindings(w io.Writer, r *dircheck.Report) {
	printSection(w, "Damaged", r.Damaged, func(d dircheck.Range) string {
		text := rangeText(d)
		if d.Replicas > 1 {
			text += fmt.Sprintf(" (one of %d replicas)", d.Replicas)
		}
		if d.Tiered {
			text += " (tiered)"
		}
		return fmt.Sprintf("%s\n    %s at byte %d: %s", text, d.File, d.Position, d.Reason)
	})
	printSection(w, "The next start repairs", r.Repairs, noteText)
	printSection(w, "Kept data", r.Strays, func(s dircheck.Stray) string {
		text := fmt.Sprintf("%s: %s, %s", s.Path, s.Name(), commands.BytesText(s.Bytes))
		if s.Bytes == nil {
			text += " size"
		}
		if s.Remark != "" {
			text += " (" + s.Remark + ")"
		}
		return text
	})
	printSection(w, "Not verified", r.NotVerified, noteText)
	printSection(w, "Changes", r.Changes, noteText)
}

func printSection[T any](w io.Writer, title string, items []T, text func(T) string) {
	if len(items) > 0 {
		fmt.Fprintf(w, "%s:\n", title)
	}
	for _, item := range items {
		fmt.Fprintf(w, "  %s\n", text(item))
	}
}

func noteText(n dircheck.Note) string { return n.Path + ": " + n.Text }

func rangeText(d dircheck.Range) string {
	name := "log " + d.Name
	if d.Topic != "" {
		name = fmt.Sprintf("topic %s, partition %d", d.Topic, d.Partition)
	}
	if d.From == d.To {
		return fmt.Sprintf("%s: invalid bytes before offset %d, no records", name, d.From)
	}
	return fmt.Sprintf("%s: offsets %d to %d", name, d.From, d.To-1)
}

func printLoss(w io.Writer, loss dircheck.Loss) {
	txnText := func(t dircheck.Txn) string {
		return fmt.Sprintf("producer %d: offsets %d to %d", t.ProducerID, t.FirstOffset, t.LastOffset)
	}
	printSection(w, "Discarding", loss.Ranges, rangeText)
	printSection(w, "Aborting transactions whose outcome is lost; they may have been committed",
		loss.Aborted, txnText)
	printSection(w, "Transactions that may stay open; find them with weir kafka-transactions find-hanging",
		loss.Open, txnText)
}

func printVerdict(w io.Writer, r *dircheck.Report, giveUp bool) {
	printSection(w, "Errors", r.Errors, noteText)
	verdict := "no damage"
	switch {
	case !r.Intact():
		verdict = fmt.Sprintf("damaged ranges: %d, errors: %d", len(r.Damaged), len(r.Errors))
	case len(r.GivenUp) > 0:
		verdict = "the damaged records were discarded"
	case len(r.Repairs) > 0:
		verdict = "only damage that the next start repairs"
	}
	fmt.Fprintf(w, "%s: %s (logs: %d, %s verified)\n", r.Directory, verdict, r.Logs,
		commands.BytesText(&r.Bytes))
	if len(r.Damaged) > 0 && !giveUp {
		fmt.Fprintln(w, "If no other replica and no backup has these records, discard them with "+
			"--give-up-damaged. See docs/operate/damage.md.")
	}
}
