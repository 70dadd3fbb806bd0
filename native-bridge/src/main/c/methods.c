/*
 * What Java classes declare as native methods: a library of its own, libshoalbase, for processes that have just started. It is small, and
 * such a process takes a tenth of a second to bind functions by java.lang.foreign.
 */
#include "hash.h"
#include "shoal.h"

/* A static method; the first two arguments, which each has, are not needed. */
#define METHOD(result, name, ...) EXPORT result Java_shoal_bridge_##name(void *environment, void *type, ##__VA_ARGS__)
#define UNUSED (void)environment, (void)type

#ifndef _WIN32 /* Windows cannot replace a process. */
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

/* path: text; arguments: addresses of texts, null at the end. Returns only if that failed. */
METHOD(void, library_NativeExec_execv, int64_t path, int64_t arguments) {
    UNUSED;
    execv((const char *)(intptr_t)path, (char *const *)(intptr_t)arguments);
}

/* Lets standard error lead nowhere; returns where it led, below 0 if that failed. */
METHOD(int32_t, library_NativeExec_hide) {
    UNUSED;
    int nowhere = open("/dev/null", O_WRONLY);
    int kept = nowhere < 0 ? -1 : dup(STDERR_FILENO);
    if (kept >= 0) dup2(nowhere, STDERR_FILENO);
    if (nowhere >= 0) close(nowhere);
    return kept;
}

/* Lets it lead there again. */
METHOD(void, library_NativeExec_show, int32_t kept) {
    UNUSED;
    dup2(kept, STDERR_FILENO);
    close(kept);
}

static const char *abort_log;

/* The handler is reset on entry, so the second signal ends the process. */
static void log_abort(int number) {
    static const char text[] = "Native code called abort. Its reason, if it gave one, went to standard error.\n";
    int file = open(abort_log, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    if (file >= 0 && write(file, text, sizeof text - 1) >= 0) close(file);
    raise(number);
}

/* path: text that is never freed. A handler that is there already stays. */
METHOD(void, library_AbortLog_install, int64_t path) {
    UNUSED;
    struct sigaction before, action = {.sa_handler = log_abort, .sa_flags = SA_RESETHAND};
    abort_log = (const char *)(intptr_t)path;
    if (sigaction(SIGABRT, NULL, &before) == 0 && before.sa_handler == SIG_DFL) sigaction(SIGABRT, &action, NULL);
}
#endif

METHOD(int32_t, hash_NativeHashes_findVariants) {
    UNUSED;
    return hash_variants();
}

METHOD(int32_t, hash_NativeHashes_sha256, int32_t variant, int64_t messages, int64_t count, int64_t length, int64_t out) {
    UNUSED;
    return hash_sha256(variant, (const uint8_t *const *)(intptr_t)messages, count, length, (uint8_t *)(intptr_t)out);
}

METHOD(int32_t, hash_NativeHashes_blake3, int32_t variant, int64_t input, int64_t count, int64_t blocks, int64_t counter, int64_t out) {
    UNUSED;
    return hash_blake3(variant, (const uint8_t *)(intptr_t)input, count, blocks, counter, (uint8_t *)(intptr_t)out);
}
