package main

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/config"
	"weir/internal/text/cmdline"
	"weir/internal/text/lazyregexp"
	"weir/internal/text/weburl"
)

// typedKey is the context key of the command line. Parsing stops at the first unknown flag, but a
// suggestion needs the flags after it too.
type typedKey struct{}

func withTyped(args []string) context.Context {
	return context.WithValue(context.Background(), typedKey{}, args)
}

// typedLine returns a copy of the command line.
func typedLine(c *cobra.Command) []string {
	args, _ := c.Context().Value(typedKey{}).([]string)
	return slices.Clone(args)
}

// typedTarget returns the cluster that the command line specifies.
func typedTarget(c *cobra.Command) (t cmdline.Target) {
	fields := map[string]*string{"-b": &t.Server, "--bootstrap-server": &t.Server, "--command-config": &t.Config,
		"--schema-registry": &t.Registry}
	for _, name := range strings.Split(serverAliases, ",") {
		fields[name] = &t.Server
	}
	args := typedLine(c)
	for i, arg := range args {
		name, value, isJoined := strings.Cut(arg, "=")
		switch {
		case name == "brokers" && i > 0 && args[i-1] == "-X": // rpk's
			name = "-b"
		case strings.HasPrefix(name, "-b") && name != "-b" && strings.Contains(arg, ":"): // otherwise it may be another flag's value
			name, value = "-b", arg[2:]
		case !isJoined && i+1 < len(args):
			if value = args[i+1]; endsWithServerFlag().MatchString(name) {
				name = "-b"
			}
		}
		if field := fields[name]; field != nil {
			*field = value
		}
	}
	return t
}

// retype returns the command line with another command in place of c and the words that follow it.
// command is a path such as "groups delete".
func retype(c *cobra.Command, words []string, command string) string {
	args := typedLine(c)
	remove := func(is func(string) bool) {
		if i := slices.IndexFunc(args, is); i >= 0 {
			args = slices.Delete(args, i, i+1)
		}
	}
	for p := c; p.HasParent(); p = p.Parent() {
		remove(func(arg string) bool { return arg == p.Name() || p.HasAlias(arg) })
	}
	for _, word := range words {
		remove(func(arg string) bool { return arg == word })
	}
	if strings.HasPrefix(command, "users") {
		args = withoutPasswords(c.Root(), strings.Fields(command), args)
	}
	shown := make([]string, len(args))
	previous := ""
	for i, arg := range args {
		shown[i], previous = hideSecret(previous, arg), arg
	}
	return cmdline.Target{}.Command(append(strings.Fields(command), shown...)...)
}

// withoutPasswords removes what a command for users does not take, because any of it may be a password.
func withoutPasswords(root *cobra.Command, command, args []string) (kept []string) {
	c, _, _ := root.Find(slices.Concat(command, args)) // at least the users command
	names := strings.Count(c.CommandPath(), " ") + 1 - len(command)
	for i := 0; i < len(args); i++ {
		name, _, isJoined := strings.Cut(args[i], "=")
		flag := c.Flag(strings.TrimLeft(name, "-"))
		if len(name) == 2 && name[0] == '-' {
			flag = cmp.Or(c.Flags().ShorthandLookup(name[1:]), c.InheritedFlags().ShorthandLookup(name[1:]))
		}
		first := i
		if !strings.HasPrefix(name, "-") {
			if names--; names < 0 && c.Name() != "delete" {
				continue
			}
		} else {
			if !isJoined && i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") && (flag == nil || flag.NoOptDefVal == "") {
				i++
			}
			if flag == nil && !strings.HasPrefix(name, "-b") {
				continue
			}
		}
		kept = append(kept, args[first:i+1]...)
	}
	return kept
}

const secretWords = `(?:pass(?:word|phrase)?|pwd|secret|token|credentials?|authorization|(?:api|secret)-?key|scram)`

var (
	secretName         = lazyregexp.New(`(?i)^[\w.-]*` + secretWords + `$`)
	innerSecret        = lazyregexp.New(`(?i)(` + secretWords + `[=:]).*`)
	endsWithServerFlag = lazyregexp.New(`^-[a-z]+b$`)
	configName         = lazyregexp.New(`^[\w-]+(\.[\w-]+)+$`)
	configFlag         = lazyregexp.New(`^(-X|-c|--(set|config|topic-config|override))$`)
)

// hideSecret returns a word of a command line without its secret. flag is the word before it. The
// flags may be another tool's, so only their names tell what is secret.
func hideSecret(flag, word string) string {
	if strings.HasPrefix(flag, "-") && secretName().MatchString(flag) || flag == "--user" && strings.Contains(word, ":") {
		return weburl.Hidden
	}
	name, value, ok := strings.Cut(word, "=")
	switch {
	case strings.HasPrefix(word, "-X") && word != "-X":
		return "-X" + hideSecret("-X", word[2:])
	case ok && strings.HasPrefix(name, "-"):
		return name + "=" + hideSecret(name, value)
	case ok && secretName().MatchString(name):
		return name + "=" + weburl.Hidden
	case flag != "--where" && innerSecret().MatchString(word):
		return innerSecret().ReplaceAllString(word, "${1}"+weburl.Hidden)
	case slices.Contains([]string{"--where", "-H", "--header", "-k", "--key"}, flag): // data can look like a config
		return word
	case ok && (configFlag().MatchString(flag) || configName().MatchString(name)):
		return name + "=" + config.Redact(name, value)
	case strings.Contains(word, ":"): // a URL may lack its scheme
		return weburl.Redact(word)
	}
	return word
}
