package lint

import (
	"go/ast"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"

	"weir/config"
)

// idleProblems finds settings that the broker reads although config's tables do not mark them as
// Honoured. The broker would log at each start that they have no effect.
func idleProblems(t *tree, idle map[string]bool) []string {
	var out []string
	for _, f := range t.files {
		// The proxy names settings of other clusters, Kafka's commands and client files those of clients, and
		// Confluent's programs have settings of their own.
		isForeign := func(folder string) bool { return strings.HasPrefix(f.path, folder) }
		if !f.module || f.test() ||
			slices.ContainsFunc([]string{"config/", "proxy/", "client/", "cmd/weir/internal/tools/", "config/confluent/",
				"security/connect/providers.go"}, isForeign) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			text, ok := n.(*ast.BasicLit)
			if !ok || text.Kind != token.STRING {
				return true
			}
			if name, err := strconv.Unquote(text.Value); err == nil && idle[name] {
				out = append(out, t.at(text.Pos())+": "+name+" has an effect: set Honoured in its row in package config")
			}
			return true
		})
	}
	return out
}

func TestIdleSettings(t *testing.T) {
	idle := map[string]bool{}
	for _, row := range config.Settings(config.BrokerScope) {
		if !row.Honoured {
			idle[row.Name] = true
		}
	}
	report(t, idleProblems(repository(t), idle))
}

func TestIdleSettingsCanFail(t *testing.T) {
	wantProblem(t, idleProblems(tiny(t, "broker/a.go", "package broker\nconst name = \"some.setting\"\n"), map[string]bool{"some.setting": true}), "broker/a.go:2: some.setting")
}
