// Package textfile decodes text files as editors save them: people edit settings on Windows too.
package textfile
