// Stands in front of the real libggml-base, whose other functions are found through this library.
// It has a fault while a file of that name lies in the folder FAULTS.
#include <csignal>
#include <cstdlib>
#include <dlfcn.h>
#include <fstream>
#include <stdexcept>
#include <unistd.h>

#define REAL(name) reinterpret_cast<decltype(&name)>(dlsym(dlopen("libggml-base.so", RTLD_NOW), #name))
#define HAS(fault) (access(FAULTS "/" fault, F_OK) == 0)
#define HAS_ONCE(fault) (unlink(FAULTS "/" fault) == 0)

extern "C" {
void ggml_abort(const char *file, int line, const char *format, ...);

const char *ggml_version() { return HAS("old") ? "0.9.1" : HAS("aged") ? "0.9.11" : HAS("new") ? "99.0.0" : REAL(ggml_version)(); }

const char *ggml_backend_dev_name(void *) { return "Twin0"; }

// While the file "memory" holds a number, Shoal sees a dedicated GPU of so many MiB.
static size_t own_memory() {
    size_t mib = 0;
    std::ifstream(FAULTS "/memory") >> mib;
    return mib << 20;
}

void ggml_backend_dev_memory(void *device, size_t *free, size_t *total) {
    REAL(ggml_backend_dev_memory)(device, free, total);
    if (own_memory()) *free = *total = own_memory();
}

int ggml_backend_dev_type(void *device) {
    Dl_info library;
    bool java_asks = !dladdr(__builtin_return_address(0), &library);
    return java_asks && own_memory() ? 1 : REAL(ggml_backend_dev_type)(device);
}

void *ggml_rms_norm(void *context, void *tensor, float epsilon) {
    return HAS("lies") ? tensor : REAL(ggml_rms_norm)(context, tensor, epsilon);
}

void *ggml_neg(void *context, void *tensor);

// A mixture chooses fewer experts than that.
void *ggml_top_k(void *context, void *tensor, int count) {
    return REAL(ggml_top_k)(context, HAS("mispicks") && count > 16 ? ggml_neg(context, tensor) : tensor, count);
}

// A tensor begins with its type, and F32 is the first.
void ggml_backend_tensor_get_async(void *backend, int *tensor, float *to, size_t offset, size_t bytes) {
    REAL(ggml_backend_tensor_get_async)(backend, tensor, to, offset, bytes);
    if (*tensor == 0 && (HAS_ONCE("nan") || HAS_ONCE("nan-again"))) *to = __builtin_nanf("");
}

bool ggml_backend_sched_alloc_graph(void *scheduler, void *graph) {
    return !HAS_ONCE("full") && REAL(ggml_backend_sched_alloc_graph)(scheduler, graph);
}

int ggml_backend_sched_graph_compute_async(void *scheduler, void *graph) {
    static int steps;
    if (HAS("crashes")) raise(SIGSEGV);
    if (HAS("aborts")) abort();
    if (HAS_ONCE("asserts")) ggml_abort("kernel.cpp", 7, "an assertion failed");
    if (HAS("vanishes") && ++steps > 5 && HAS_ONCE("vanishes")) throw std::runtime_error("ErrorDeviceLost");
    return REAL(ggml_backend_sched_graph_compute_async)(scheduler, graph);
}
}
