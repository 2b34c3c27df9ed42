// Package quantity formats numbers with their nouns and units, for messages and tables.
package quantity
