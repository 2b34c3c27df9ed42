package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"weir/internal/lazyregexp"
)

// unknownCommand returns an error if a command that only has sub-commands gets another argument.
// The error suggests what the user may have meant.
func unknownCommand(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	err := fmt.Errorf("unknown command %q for %q", args[0], c.CommandPath())
	if near := similarCommand(c, args[0]); near != "" {
		if c.HasParent() && len(args) > 1 {
			near = c.Name() + " " + near + " " + strings.Join(args[1:], " ")
		}
		return fmt.Errorf("%w: did you mean %s?", err, near)
	}
	if _, missing := os.Stat(args[0]); missing == nil && !c.HasParent() { // any error: it only selects a hint
		return fmt.Errorf("%w: to run a broker with this file, use weir broker %s", err, args[0])
	}
	return err
}

// otherNames are names that people try because other tools have them, and what Weir calls the same.
var otherNames = map[string]string{
	"nodes": "brokers", "status": "cluster status",
	"list": "topics", "ls": "topics",
	"run": "broker", "serve": "broker", "server": "broker", "start": "broker",
}

// synonyms are groups of verbs that users try in place of each other.
var synonyms = [][]string{
	{"add", "create", "new", "register"}, {"delete", "remove", "rm", "drop"}, {"allow", "grant"},
}

// similarCommand returns the sub-command that a user may have meant, or "".
func similarCommand(c *cobra.Command, name string) string {
	if same, ok := otherNames[name]; ok && !c.HasParent() {
		return same
	}
	for _, sub := range c.Commands() {
		if slices.ContainsFunc(synonyms, func(verbs []string) bool {
			return slices.Contains(verbs, name) && (slices.Contains(verbs, sub.Name()) ||
				slices.ContainsFunc(verbs, sub.HasAlias))
		}) {
			return sub.Name()
		}
	}
	c.SuggestionsMinimumDistance = 2
	if near := c.SuggestionsFor(name); len(near) > 0 {
		return near[0]
	}
	return ""
}

// nameOrCommand allows the name of a topic or a group, also after a word such as describe. Two
// arguments may also be a sub-command that was mistyped.
func nameOrCommand(c *cobra.Command, args []string) error {
	if len(args) > 1 && args[0] != "describe" && similarCommand(c, args[0]) != "" {
		return unknownCommand(c, args)
	}
	return cobra.MaximumNArgs(2)(c, args)
}

// kafkaFlags has, by command, flags of Kafka's tools and what replaces them.
var kafkaFlags = map[string]map[string]string{
	"weir groups reset": {"to-earliest": "--to start", "to-latest": "--to end", "to-offset": "--to", "to-datetime": "--since",
		"by-duration": "--since", "shift-by": "--by", "execute": "--yes"},
	"weir topics add-partitions": {"partitions": "--total"},
	"weir consume":               {"max-messages": "--count"},
}

var wrongCount = lazyregexp.New(`^accepts \d+ arg\(s\)| arg\(s\), received 0$`)

var outOfRange = lazyregexp.New(`^(invalid argument "[1-9][0-9]*" for .* flag: )must be .*integer$`)

// explainFlag returns a clear error for a flag that could not be read. After a mistyped command,
// all its flags are unknown, so the error is about the command.
func explainFlag(c *cobra.Command, err error) error {
	if number, ok := errors.AsType[*strconv.NumError](err); ok {
		reason := "must be an integer"
		if errors.Is(err, strconv.ErrRange) {
			reason = "the number is too large"
		}
		return errors.New(strings.ReplaceAll(err.Error(), number.Error(), reason))
	}
	// Outside of lists, pflag hides the cause, and gives the same reason for an integer that is out of range.
	if m := outOfRange().FindStringSubmatch(err.Error()); m != nil {
		return errors.New(m[1] + "the number is too large")
	}
	if flag, ok := strings.CutPrefix(err.Error(), "unknown flag: --"); ok {
		if own, ok := kafkaFlags[c.CommandPath()][flag]; ok {
			return fmt.Errorf("%w: use %s", err, own)
		}
		if (flag == "topic" || flag == "group") && strings.Contains(strings.TrimPrefix(c.Use, c.Name()), flag) &&
			(!c.HasAvailableSubCommands() || c.Flags().NArg() == 0) {
			return fmt.Errorf("%w: the %s is an argument, as in %s", err, flag, c.UseLine())
		}
	}
	args := c.Flags().Args() // those before the flag
	if !c.HasAvailableSubCommands() || len(args) == 0 || !strings.HasPrefix(err.Error(), "unknown ") {
		return err
	}
	if c.Name() == "config" && similarCommand(c, args[0]) == "" {
		return fmt.Errorf("%w: for the configs of a topic, use weir configs %s", unknownCommand(c, args), args[0])
	}
	if c.HasParent() && similarCommand(c, args[0]) == "" { // a topic or a group
		return err
	}
	return unknownCommand(c, args)
}

// explainArguments adds the right command line to the errors for missing or surplus arguments.
func explainArguments(c *cobra.Command) {
	if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error {
			err := check(c, args)
			if err != nil && wrongCount().MatchString(err.Error()) {
				return fmt.Errorf("%w: the usage is %s", err, c.UseLine())
			}
			return err
		}
	}
	for _, sub := range c.Commands() {
		explainArguments(sub)
	}
}
