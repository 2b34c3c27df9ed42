package v3

import (
	"net/http"
	"strings"
	"testing"
)

// newCurlRequest returns the request that a command line of curl sends. The words of the command
// line are quoted as in a shell.
func newCurlRequest(t *testing.T, command string) *http.Request {
	t.Helper()
	method, url, body := "", "", ""
	headers := http.Header{}
	words := splitWords(command)[1:]
	next := func() string {
		if len(words) == 0 {
			t.Fatalf("an option without a value: %s", command)
		}
		word := words[0]
		words = words[1:]
		return word
	}
	for len(words) > 0 {
		switch word := next(); word {
		case "-s", "-sS", "--silent", "--location":
		case "-X", "--request":
			method = next()
		case "-H", "--header":
			name, value, _ := strings.Cut(next(), ":")
			headers.Add(name, strings.TrimSpace(value))
		case "-d", "--data", "--data-raw", "--data-binary":
			body += next()
			if headers.Get("Content-Type") == "" {
				headers.Set("Content-Type", "application/x-www-form-urlencoded")
			}
		default:
			if strings.HasPrefix(word, "-") || url != "" {
				t.Fatalf("%s is unknown in: %s", word, command)
			}
			url = word
		}
	}
	switch {
	case method != "":
	case body != "":
		method = http.MethodPost
	default:
		method = http.MethodGet
	}
	q, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	q.Header = headers
	return q
}

// splitWords splits a command line into words, as a shell does.
func splitWords(line string) (words []string) {
	var word strings.Builder
	inWord := false
	quote := byte(0)
	for i := 0; i < len(line); i++ {
		c := line[i]
		switch {
		case quote == 0 && c == ' ':
			if inWord {
				words = append(words, word.String())
				word.Reset()
			}
			inWord = false
			continue
		case c == quote:
			quote = 0
		case quote == 0 && (c == '\'' || c == '"'):
			quote = c
		case c == '\\' && quote != '\'' && i+1 < len(line):
			i++
			word.WriteByte(line[i])
		default:
			word.WriteByte(c)
		}
		inWord = true
	}
	if inWord {
		words = append(words, word.String())
	}
	return words
}

func TestSplitWords(t *testing.T) {
	got := splitWords(`curl  -d "{\"a\": 1}" 'it is' x"y z"\' ''`)
	want := []string{"curl", "-d", `{"a": 1}`, "it is", "xy z'", ""}
	if strings.Join(got, "|") != strings.Join(want, "|") {
		t.Errorf("got %q", got)
	}
}
