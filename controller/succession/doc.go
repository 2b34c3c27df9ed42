// Package succession ranks the voters that could become the active controller. Every handover of that
// role uses this ranking, whatever its reason is. The package is pure.
package succession
