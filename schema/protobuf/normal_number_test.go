package protobuf

import "testing"

func TestNormalizeNumber(t *testing.T) {
	for text, want := range map[string]string{
		"100.0": "100", "1e3": "1000", "1E+3": "1000", "1.50": "1.5", "-2.0": "-2", "0.0015": "0.0015",
		"15e-4": "0.0015", "1.5e1": "15", "1.25e1": "12.5", "0.0": "0", "0": "0", "0x10": "16", "010": "8",
		"12345678901234567890.0": "12345678901234567890", "1e5000": "1e5000", "1e": "1e", "1.2.3": "1.2.3",
		"inf": "inf", "-inf": "-inf", "-": "-", "": "", "true": "true", ".5": ".5", "1_0": "1_0", "08": "08",
		"00.5": "00.5",
	} {
		if got := normalizeNumber(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
