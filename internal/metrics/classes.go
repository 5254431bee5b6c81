package metrics

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// noClass labels requests that name no class or an unknown one.
const noClass = "none"

// otherClass labels the classes beyond maxAddedClasses.
const otherClass = "other"

// maxAddedClasses limits the label values from AddClasses, because each costs about 60 series and is
// never removed.
const maxAddedClasses = 128

// classLabels holds the values of the class label, and the metrics that have it.
type classLabels struct {
	mu      sync.Mutex // guards the following fields, and serializes seriesByClass.add
	names   []string
	added   int
	metrics []interface{ add(classes []string) }
}

// AddClasses creates the series for classes that are registered after startup. Call it before their
// objects can run. It ignores names that it already has.
func (m *Registry) AddClasses(names []string) {
	c := &m.classes
	c.mu.Lock()
	defer c.mu.Unlock()
	known := len(c.names)
	for _, name := range names {
		if c.added < maxAddedClasses && !slices.Contains(c.names, name) {
			c.names, c.added = append(c.names, name), c.added+1
		}
	}
	for _, metric := range c.metrics {
		metric.add(c.names[known:])
	}
}

// seriesByClass maps classes to series without locking or allocating.
type seriesByClass[T any] struct {
	create func(class string) T
	series atomic.Pointer[map[string]T]
}

func newSeriesByClass[T any](m *Registry, create func(class string) T) *seriesByClass[T] {
	b := &seriesByClass[T]{create: create}
	b.series.Store(&map[string]T{})
	m.classes.mu.Lock()
	defer m.classes.mu.Unlock()
	b.add(m.classes.names)
	m.classes.metrics = append(m.classes.metrics, b)
	return b
}

func (b *seriesByClass[T]) add(classes []string) {
	all := maps.Clone(*b.series.Load())
	for _, class := range classes {
		all[class] = b.create(class)
	}
	b.series.Store(&all)
}

func (b *seriesByClass[T]) of(class string) T {
	all := *b.series.Load()
	if series, ok := all[class]; ok {
		return series
	}
	return all[otherClass]
}

func (m *Registry) classCounters(name, help string) *seriesByClass[prometheus.Counter] {
	vec := m.factory.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"class"})
	return newSeriesByClass(m, func(class string) prometheus.Counter { return vec.WithLabelValues(class) })
}

// classCounters2 creates a counter for each combination of a class and a value of a second label.
func (m *Registry) classCounters2(name, help, label string, values []string) *seriesByClass[seriesByLabel[prometheus.Counter]] {
	vec := m.factory.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"class", label})
	return newSeriesByClass(m, func(class string) seriesByLabel[prometheus.Counter] {
		return newSeriesByLabel(values, func(value string) prometheus.Counter { return vec.WithLabelValues(class, value) })
	})
}
