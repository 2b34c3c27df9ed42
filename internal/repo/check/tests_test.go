package main

import (
	"strings"
	"testing"
)

func TestAffectedTests(t *testing.T) {
	const base = `package p
import "testing"
const (
	first = iota
	second
)
var table, _ = []int{1, 2}, 0
type fake[T any] struct{}
func (f *fake[T]) Read() int { return 1 }
func newFake() *fake[int] { return nil }
func outer() int { return inner() }
func inner() int { return 3 }
func Testify() {}
func TestMain(m *testing.M) { m.Run() }
func TestPlain(t *testing.T) { _ = "inner"; t.Log("a", 4) }
func TestTable(t *testing.T) { t.Log(table) }
func TestFake(t *testing.T) { t.Log(newFake()) }
func TestConstant(t *testing.T) { t.Log(second) }
func FuzzHelper(f *testing.F) { f.Add(outer()) }
`
	for name, c := range map[string]struct{ old, new, want string }{
		"nothing":              {"", "", ""},
		"a body":               {`"a"`, `"b"`, "TestPlain"},
		"a new test":           {"func Testify", "func Test_x(t *testing.T) {}\nfunc Testify", "Test_x"},
		"a renamed test":       {"TestPlain", "TestOther", "TestOther"},
		"a deleted test":       {"func TestTable(t *testing.T) { t.Log(table) }", "", ""},
		"comments and layout":  {`t.Log("a", 4) }`, "t.Log( // why\n\"a\",\n4,\n)\n}", ""},
		"a table":              {"{1, 2}", "{1, 2, 5}", "TestTable"},
		"a helper's helper":    {"return 3", "return 6", "FuzzHelper"},
		"a method":             {"return 1", "return 7", "TestFake"},
		"an earlier constant":  {"first = iota", "first = iota + 1", "TestConstant"},
		"TestMain":             {"m.Run()", "_ = m.Run()", ""},
		"a helper like a test": {"Testify() {}", "Testify() { println() }", ""},
	} {
		t.Run(name, func(t *testing.T) {
			after := declarations(strings.Replace(base, c.old, c.new, 1))
			if len(after) == 0 || !strings.Contains(base, c.old) {
				t.Fatal("the edit does not apply, or has a syntax error")
			}
			if got := strings.Join(affectedTests(declarations(base), after), " "); got != c.want {
				t.Errorf("selected %q, want %q", got, c.want)
			}
		})
	}
}
