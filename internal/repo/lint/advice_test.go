package lint

import (
	"fmt"
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

var (
	// formattedCommand matches a command with a variable among its words.
	formattedCommand = regexp.MustCompile(`\bweir( [\w.=-]+)* ['"]?[\w.=]*%[^%]`)
	literalCommand   = regexp.MustCompile(`\bweir [a-z]`)
)

// notAdvice has, by file, a pattern for text that loses neither a cluster nor quotes.
var notAdvice = map[string]string{
	"cmd/weir/internal/commands/produce_configs.go": "weir produce ignores ",
	"cmd/weir/cluster.go":                           "weir kafka-features --bootstrap-server %s", // from Options.Target
	"client/rebalance/imbalance.go":                 `weir [\w %-]+%s`,                           // numbers, topics, and Options.Target
	"cmd/weir/version.go":                           "weir %s, as",
}

// adviceProblems forbids suggested commands that bypass internal/text/cmdline: formatted ones in the code
// whose errors the commands print, and also constant ones where the cluster is always known.
func adviceProblems(t *tree) []string {
	var out []string
	for _, f := range t.files {
		if f.test() || !hasAnyPrefix(f.path, []string{"cmd/weir/", "client/", "cmd/weir/internal/cutover/", "cmd/weir/internal/doctor/"}) {
			continue
		}
		pattern := formattedCommand
		if f.dir() == "cmd/weir/internal/commands" {
			pattern = literalCommand
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if field, ok := n.(*ast.KeyValueExpr); ok && slices.Contains([]string{"Long", "Example"}, fmt.Sprint(field.Key)) {
				return false // a command's help
			}
			text, isText := asFormat(n)
			if allowed := notAdvice[f.path]; isText && allowed != "" {
				text = regexp.MustCompile(allowed).ReplaceAllString(text, "")
			}
			if isText && pattern.MatchString(text) {
				out = append(out, t.at(n.Pos())+": this command loses the cluster or the shell's quotes: build it with internal/text/cmdline")
				return false
			}
			return true
		})
	}
	return out
}

// asFormat returns a string literal, or a concatenation with %s for its other operands.
func asFormat(n ast.Node) (text string, isText bool) {
	if sum, ok := n.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
		left, isLeft := asFormat(sum.X)
		right, isRight := asFormat(sum.Y)
		return left + right, isLeft || isRight
	}
	if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		text, _ = strconv.Unquote(literal.Value) // the parser has checked it
		return text, true
	}
	return "%s", false
}

func TestAdvice(t *testing.T) { report(t, adviceProblems(repository(t))) }

func TestAdviceCanFail(t *testing.T) {
	const src = `package a
var a = fmt.Errorf("run weir topics "+"create %s", name)
var b = "run weir doctor " + server
var c = fmt.Sprintf("weir configs orders retention.ms=%d", n)
var d = "weir topics lists them"
`
	wantProblem(t, adviceProblems(tiny(t, "client/a.go", src, "client/a_test.go", src,
		"cmd/weir/internal/commands/a.go", "package a\nvar d = \"weir topics lists them\"\n")),
		"client/a.go:2", "client/a.go:3", "client/a.go:4", "cmd/weir/internal/commands/a.go:2")
}
