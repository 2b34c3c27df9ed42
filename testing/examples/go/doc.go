// Package shipping ships an order when it has been both placed and paid.
package shipping
