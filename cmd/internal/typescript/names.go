package typescript

import (
	"path"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// rootName is the name of the type that describes all classes.
const rootName = "Classes"

// assignNames gives each declaration a distinct name. Types of the same name get their package's name as
// a prefix and, if that is not enough, a number.
func assignNames(all []declaration) map[declaration]string {
	count := map[string]int{rootName: 1}
	for _, d := range all {
		count[d.shortName()]++
	}
	names, taken := make(map[declaration]string), map[string]bool{rootName: true}
	for _, d := range all {
		base := d.shortName()
		if count[base] > 1 {
			base = pascalCase(path.Base(d.t.PkgPath())) + base
		}
		name := base
		for n := 2; taken[name]; n++ {
			name = base + strconv.Itoa(n)
		}
		names[d], taken[name] = name, true
	}
	return names
}

// qualifier matches the import path in a type argument, as in "Page[example.com/game.Score]".
var qualifier = regexp.MustCompile(`[^\[\],* ]*\.`)

func (d declaration) shortName() string {
	return pascalCase(qualifier.ReplaceAllString(d.t.Name(), "")) + [...]string{encodedCopy: "InMap", decoded: "Input"}[d.use]
}

// pascalCase joins the words of text to an identifier. Unlike any reserved word, it has no lower-case initial.
func pascalCase(text string) string {
	var name strings.Builder
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '_' }) {
		letters := []rune(word)
		if name.Len() == 0 && unicode.IsDigit(letters[0]) {
			name.WriteByte('_')
		}
		letters[0] = unicode.ToUpper(letters[0])
		name.WriteString(string(letters))
	}
	return name.String()
}
