package where

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/testkit/testenv"
)

var orders = []string{
	`{"at":"2020-03-01T09:00:00Z","ms":1583053200000,"amount":"50.00","total":50,"paid":true,"flag":"true","note":null,
		"status":"PAID","tags":["a","test"],"code":404,"sku":"123","seen":"2020-03-01T09:00:00Z","wait":"10m"}`,
	`{"at":"2020-03-02T14:30:00Z","ms":1583159400000,"amount":"1500.00","total":1500,"paid":false,"flag":"False","note":"none",
		"status":"OPEN","tags":["b"],"code":"n/a","sku":"B7","seen":"n/a","error":"timeout","wait":"7m"}`,
	`{"at":"2020-03-10T23:30:00Z","ms":1583883000000,"amount":"300.00","total":300,"paid":false,"flag":"false","note":{},
		"status":"OPEN","tags":[],"code":500,"sku":"C1","seen":"2020-03-10T23:30:00Z","error":null,"wait":"9m"}`,
}

// scanOrders returns the numbers of the orders that match.
func scanOrders(t *testing.T, text string) (f *Filter, selected string) {
	f = mustParse(t, text)
	f.SetNow(time.Date(2020, 3, 11, 0, 0, 0, 0, time.UTC))
	for i, value := range orders {
		if f.Match(Record{Value: []byte(value)}) {
			selected += fmt.Sprint(i + 1)
		}
	}
	return f, selected
}

func TestUsualSpellings(t *testing.T) {
	for text, want := range map[string]string{
		"at > 1w": "3", "at > 10min": "", "at > 1h ago": "3", "at < 9 days ago": "1", "ms > PT1H": "3", "at > '1 week'": "3",
		"at > 2020-03-02T15:00+01:00": "23", "at > 2020-03-02 15:00 UTC": "3", "at = 2020-03-02 15:30 +0100": "2",
		"ms = 2020-03-02t14:30z": "2", "at >= 2020-03-02": "23", "at < 2020-03-02T15": "12", "at > 2020": "123",
		"paid != True": "23", "paid = TRUE": "1", "paid = 'False'": "23", "flag = false": "23", `flag = "false"`: "3",
		"note != NULL": "23", "note = None": "1", "note = nil": "1", `note = "None"`: "", `note = "none"`: "2",
		// Fields of several types are no mistake.
		"code != n/a": "13", "code != 404": "23", "sku > B": "23", "sku != X1": "123", "status != LOST": "123",
		`wait > "5m"`: "23",
	} {
		f, got := scanOrders(t, text)
		if got != want || f.Hints() != nil || f.CheckTypes() != nil {
			t.Errorf("%s selects %q, want %q: %q", text, got, want, f.Hints())
		}
	}
}

func TestMistakenValues(t *testing.T) {
	for text, want := range map[string]string{
		"at > 1 month": "", "at < yesterday": "", "at < 2020/03/02": "", "at > 2020-03-02 15:00 CET": "", "at > 2020-13-01": "",
		"at > -1h": "", "at > 2020-03-02T15:00Z - 1h": "", "at > '1 month'": "123", "ms > 1M": "", "at != soon": "123",
		"seen > yesterday": "", "amount > 1,000": "", "amount != $50": "123", "amount < ten": "123", "total != 1,000": "123",
		"total > 5s": "", "paid != yes": "123", "paid != 'yes'": "123", "paid = 1": "", "flag != no": "123", "status > 5": "",
		"status != “PAID”": "123", "status ~ “PAID”": "", "status != true": "123", "wait > 5m": "23",
		"status = LOST and paid != Ture": "", "total != '1,000'": "123",
	} {
		f, got := scanOrders(t, text)
		err := f.CheckTypes()
		if got != want || err == nil || !strings.Contains(strings.Join(f.Hints(), " "), err.Error()) {
			t.Errorf("%s selects %q, want %q: %v, %q", text, got, want, err, f.Hints())
		}
	}
	if _, err := Parse("amount >"); err == nil {
		t.Error("a comparison without a value is accepted")
	}
}

func TestWarnings(t *testing.T) {
	for text, want := range map[string]string{
		"error != null":            "12 “error != null” also selects the records without",
		"error = null":             "3 “error = null” does not select the records without",
		"tags != test":             "12 “tags != test” also selects records that have this value",
		"at = 2020-03-02":          " “at = 2020-03-02” treats values such as “2020-03-02T14:30:00Z” as later",
		"ms <= 2020-03-02":         "1 “ms <= 2020-03-02” treats values such as “1583159400000” as later",
		"at = 2020-03-02T14:30:00": " “at = 2020-03-02T14:30:00” treats values",
		"at > 2020-03-02T14:30:00": "23 “at > 2020-03-02T14:30:00” is compared as a string",
		"note = none":              "2 “note = none” compares with text",
		"status =":                 " “status =” has no value",
		`total != "n/a"`:           "123 “total” has values such as",
		// Single records have another type, even if no other record gets that far.
		"code > 450":                "3 “code” has values such as \"n/a\"",
		"sku = B7 and code > 450":   " “code” has values such as \"n/a\"",
		"seen > 1w":                 "3 “seen” has values such as \"n/a\"",
		"seen > '2020-03-02 12:00'": "3 “seen” has values such as \"n/a\"",
	} {
		f, got := scanOrders(t, text)
		if got += " " + strings.Join(f.Hints(), " "); !strings.HasPrefix(got, want) || f.CheckTypes() != nil {
			t.Errorf("%s: %s, %v", text, got, f.CheckTypes())
		}
		r := Record{Value: []byte(orders[1])}
		if n := testing.AllocsPerRun(20, func() { f.Match(r) }); n > 0 && !testenv.RaceEnabled {
			t.Errorf("%s: %v allocations", text, n)
		}
	}
}

func TestHasChanged(t *testing.T) {
	for text, want := range map[string]string{
		"paid != True": "1", "at > 1w": "12", "ms > 1h": "3", "note != NULL": "13", "amount > 1,000": "123", "@value ~ x": "123",
		"status = OPEN and at > 1w": "2", "status = OPEN or paid = True": "1",
		"paid != true": "", "total > 100": "", "amount = 50": "", "at > 2020-03-02T15:00:00+01:00": "", "at >= 2020-03-02": "",
		"code > 450": "", "status ~ pa": "", "error != null": "", "tags != test": "", "total != 1,000": "",
	} {
		f, _ := scanOrders(t, text)
		got := ""
		for i, value := range orders {
			if f.HasChanged(Record{Value: []byte(value)}) {
				got += fmt.Sprint(i + 1)
			}
		}
		if got != want {
			t.Errorf("%s has changed for %q, want %q", text, got, want)
		}
	}
	// The group of an earlier release has a hash of this text.
	const stored = `a > "2020-03-02T15:00+01:00" and b != "True" and c = 2020-03-02T15:00:00Z and d > "1w" and e ~ "5"`
	if got := mustParse(t, strings.ReplaceAll(stored, `"`, "")).String(); got != stored {
		t.Error(got)
	}
}
