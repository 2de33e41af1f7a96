// Package life tests one rule through the life of an installation:
//
//	Each request and each line of a file counts once, for its package,
//	unless an exclusion covers it. Nothing else changes a figure.
//
// It runs random sequences of operations on real nodes, through commands and HTTP, and on a model that shares no code with them.
// After each step, SQL, reports and exports of every node must agree with the model. So must the table in an archive, after each
// step that updates, restores or expires the archive; table_test.go describes where the table may lag behind.
//
// Some steps are faults: a wrong retention, an old copy of a data directory, or a damaged file. They must lose no event that
// had a second copy, once the problem's advice is followed. A run without flags leaves them out.
//
//	make life                          # 20 seeds of 40 steps
//	make life SEED=7 STEPS=12          # the beginning of one sequence
//	make life KINDS=import-log,undo    # only these kinds of steps
//	make life PLAY=import-log:4,undo:9 # these steps, each with the seed of its choices
//
// A failed sequence prints its steps, and a value for PLAY. Remove steps from that to find the ones that matter.
// PATIENCE=20s shortens the wait for figures that stay wrong. The nodes' logs are in bin/_artifacts.
//
// To add a kind of step, write a method of world that changes both the nodes and the model, and list it in
// kinds or faults. It must take all its choices from world.random, and never from the order of a map.
package life
