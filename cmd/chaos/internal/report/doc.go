// Package report evaluates a chaos run and formats the result as text, HTML, JSON or JUnit XML.
package report
