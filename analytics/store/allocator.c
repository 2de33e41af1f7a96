// See allocator.go.

#include <stdio.h>
#include <sys/types.h>

#ifdef __GLIBC__
#include <malloc.h>

// This weak symbol is null if DuckDB was built without jemalloc.
__attribute__((weak)) int duckdb_je_mallctl(const char *name, void *old, size_t *old_size, void *value, size_t size);

// end_decay sets one of jemalloc's delays to zero, for future arenas and for those that exist.
static void end_decay(const char *delay) {
	char name[64];
	ssize_t at_once = 0;
	snprintf(name, sizeof name, "arenas.%s", delay);
	duckdb_je_mallctl(name, NULL, NULL, &at_once, sizeof at_once);

	unsigned arenas = 0;
	size_t size = sizeof arenas;
	duckdb_je_mallctl("arenas.narenas", &arenas, &size, NULL, 0);
	for (unsigned i = 0; i < arenas; i++) {
		snprintf(name, sizeof name, "arena.%u.%s", i, delay);
		duckdb_je_mallctl(name, NULL, NULL, &at_once, sizeof at_once); // fails for an arena that isn't in use yet
	}
}

void keep_no_freed_memory(void) {
	mallopt(M_ARENA_MAX, 2);
	if (duckdb_je_mallctl) {
		end_decay("dirty_decay_ms");
		end_decay("muzzy_decay_ms");
	}
}
#else
void keep_no_freed_memory(void) {}
#endif
