package main

import (
	"fmt"
	"time"
)

// startAndIdle measures a restart with existing data, and the memory of an idle node.
func (b *bench) startAndIdle() error {
	node, err := startNode(b.binary, 2)
	if err != nil {
		return err
	}
	var times []float64
	for range b.rounds {
		dir := node.dir
		node.dir = ""
		node.stop()
		node.dir = dir
		start := time.Now()
		if err := node.start(2); err != nil {
			return err
		}
		times = append(times, float64(time.Since(start)))
	}
	defer node.stop()
	memory, err := node.resident()
	if err != nil {
		return err
	}
	fmt.Printf("warm start to ready: %v; idle memory %.0f MB resident\n", time.Duration(median(times)).Round(time.Millisecond), float64(memory)/1e6)
	return nil
}
