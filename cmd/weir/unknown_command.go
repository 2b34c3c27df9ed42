package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"weir/internal/text/lazyregexp"
)

// unknownCommand returns an error if a command that only has sub-commands gets another argument.
// The error suggests what the user may have meant.
func unknownCommand(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if err := guessedCommand(c, args); err != nil {
		return err
	}
	if near := similarCommand(c, args[0]); near != "" {
		return didYouMean(c, args[:1], near, strings.TrimSpace(commandName(c)+" "+near))
	}
	err := noCommand(c, args[:1])
	if c.Name() == "config" {
		return fmt.Errorf("%w: for the configs of a topic, use %s", err, retype(c, nil, "configs"))
	}
	if _, missing := os.Stat(args[0]); missing == nil && !c.HasParent() { // any error: it only selects a hint
		return fmt.Errorf("%w: to run a broker with this file, use %s", err, retype(c, nil, "broker"))
	}
	return fmt.Errorf("%w: see %s --help", err, c.CommandPath())
}

func noCommand(c *cobra.Command, words []string) error {
	return fmt.Errorf("unknown command %q for %q", strings.Join(words, " "), c.CommandPath())
}

// didYouMean returns the error for words that stand for another command, which has a short name and
// a path. The corrected command line has a line of its own, so that it is easy to copy.
func didYouMean(c *cobra.Command, words []string, name, path string) error {
	err := fmt.Errorf("%w: did you mean %s?", noCommand(c, words), name)
	if len(typedLine(c)) < len(strings.Fields(c.CommandPath()))+len(words) { // nothing else was typed
		return err
	}
	return fmt.Errorf("%w\n  %s", err, retype(c, words, path))
}

// guessedCommand returns the error for arguments that begin with another tool's command, or else nil.
func guessedCommand(c *cobra.Command, args []string) error {
	g, typed := findGuess(c, func(typed string) bool {
		words := strings.Fields(typed)
		return slices.Equal(words, args[:min(len(words), len(args))])
	}, instead, hint)
	switch words := strings.Fields(typed); {
	case typed == "":
		return nil
	case g.kind == instead:
		return didYouMean(c, words, g.text, g.text)
	default:
		return fmt.Errorf("%w: %s", noCommand(c, words), g.advice(c))
	}
}

// synonyms are groups of verbs that users try in place of each other.
var synonyms = [][]string{
	{"add", "create", "new", "register"}, {"delete", "remove", "rm", "drop"}, {"allow", "grant"},
}

// similarCommand returns the sub-command that a user may have meant, or "".
func similarCommand(c *cobra.Command, name string) string {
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
	if len(args) > 1 && args[0] != "describe" && isCommand(c, args) {
		return unknownCommand(c, args)
	}
	return cobra.MaximumNArgs(2)(c, args)
}

// isCommand reports whether arguments seem to begin with a command, rather than a name.
func isCommand(c *cobra.Command, args []string) bool {
	return guessedCommand(c, args) != nil || similarCommand(c, args[0]) != ""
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
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}
	args := c.Flags().Args() // those before the flag
	if c.HasAvailableSubCommands() && len(args) > 0 && (!c.HasParent() || c.Name() == "config" || isCommand(c, args)) {
		return unknownCommand(c, args)
	}
	name := unknown.GetSpecifiedName()
	flag := "--" + name
	if unknown.GetSpecifiedShortnames() != "" {
		flag = "-" + name
	}
	err = errors.New("unknown flag: " + flag) // pflag would repeat an attached value, which may be a secret
	if g, typed := findGuess(c, func(typed string) bool { return typed == flag }, hint); typed != "" {
		return fmt.Errorf("%w: %s", err, g.advice(c))
	}
	if (name == "topic" || name == "group") && strings.Contains(strings.TrimPrefix(c.Use, c.Name()), name) &&
		(!c.HasAvailableSubCommands() || len(args) == 0) {
		return fmt.Errorf("%w: the %s is an argument, as in %s", err, name, c.UseLine())
	}
	return fmt.Errorf("%w: see %s --help", err, c.CommandPath())
}

// explainArguments adds the right command line to the errors for missing or surplus arguments.
func explainArguments(c *cobra.Command) {
	if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error {
			err := check(c, args)
			if err == nil {
				return nil
			}
			if wrongCount().MatchString(err.Error()) {
				err = fmt.Errorf("%w: the usage is %s", err, c.UseLine())
			}
			return cmp.Or(guessedCommand(c, args), err)
		}
	}
	for _, sub := range c.Commands() {
		explainArguments(sub)
	}
}
