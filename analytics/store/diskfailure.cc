// See diskfailure.go.
#include <cstring>
#include <exception>

extern "C" void diskRefused(char *why); // implemented in Go; never returns

static std::terminate_handler otherwise;

static void stay() {
	if (std::current_exception()) {
		try {
			throw;
		} catch (const std::exception &e) {
			if (std::strstr(e.what(), "\"exception_type\":\"IO\"")) {
				diskRefused(const_cast<char *>(e.what()));
			}
		} catch (...) {
		}
	}
	otherwise();
}

extern "C" void stay_when_the_disk_fails(void) { otherwise = std::set_terminate(stay); }
