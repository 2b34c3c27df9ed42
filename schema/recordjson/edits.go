package recordjson

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"strconv"
	"strings"
)

// ForcedSum is the decodedSum with which a user confirms that decoded replaces the value.
const ForcedSum = "edited"

// Checksum returns the field decodedSum of a download, which reveals edits without a registry. It does
// not depend on what tools such as jq change: white space, escapes, the order of members, and the
// spelling of numbers.
func Checksum(text []byte) string {
	d, sum := json.NewDecoder(bytes.NewReader(text)), fnv.New64a()
	d.UseNumber()
	var value any
	if d.Decode(&value) != nil || json.NewEncoder(sum).Encode(normalize(value)) != nil {
		return "invalid"
	}
	return fmt.Sprintf("%016x", sum.Sum64())
}

func normalize(value any) any {
	switch v := value.(type) {
	case json.Number:
		return json.Number(canonical(string(v)))
	case []any:
		for i := range v {
			v[i] = normalize(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = normalize(v[name])
		}
	}
	return value
}

// canonical returns the same text for JSON numbers with the same value.
func canonical(number string) string {
	unsigned := strings.TrimPrefix(number, "-")
	sign := number[:len(number)-len(unsigned)]
	mantissa, power, hasPower := strings.Cut(strings.ToLower(unsigned), "e")
	exponent, err := strconv.ParseInt(power, 10, 32)
	if hasPower && err != nil {
		return number
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits := strings.TrimRight(whole+fraction, "0")
	if digits == "" {
		return sign + "0"
	}
	return sign + strings.TrimLeft(digits, "0") + "e" + strconv.FormatInt(exponent+int64(len(whole)-len(digits)), 10)
}

// FindRounded returns a number of original that edited has only as a float64 prints it, or "".
// JavaScript and jq 1.6 change every long number that way, also in fields that they only copy.
func FindRounded(original, edited []byte) string {
	has := map[string]bool{}
	for _, n := range listNumbers(edited) {
		has[canonical(n)] = true
	}
	for _, n := range listNumbers(original) {
		f, err := strconv.ParseFloat(n, 64)
		if err == nil && !has[canonical(n)] && has[canonical(strconv.FormatFloat(f, 'e', -1, 64))] {
			return n
		}
	}
	return ""
}

func listNumbers(text []byte) (numbers []string) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	for token, err := d.Token(); err == nil; token, err = d.Token() {
		if n, ok := token.(json.Number); ok {
			numbers = append(numbers, string(n))
		}
	}
	return numbers
}
