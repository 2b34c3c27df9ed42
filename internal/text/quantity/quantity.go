package quantity

import (
	"fmt"
	"math"
)

// Of returns a number with a noun whose plural ends in s, such as "2 records".
func Of[N int | int32 | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// Bytes returns a size with a unit. It has one decimal if that makes no more than the given number of
// digits: 12.3 MB with three, and 12 MB with two.
func Bytes(n int64, digits int) string {
	amount := float64(n)
	for _, unit := range []string{"B", "kB", "MB", "GB", "TB"} {
		switch {
		case unit != "B" && amount < math.Pow10(digits-1)-0.05:
			return fmt.Sprintf("%.1f %s", amount, unit)
		case amount < 999.5:
			return fmt.Sprintf("%.0f %s", amount, unit)
		}
		amount /= 1000
	}
	return fmt.Sprintf("%.0f PB", amount)
}
