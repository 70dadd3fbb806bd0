/** Answers that go on while their client is away, and wait for it. All of it runs on one event loop. Start at {@code KeptAnswerRoutes} and {@code BackgroundGeneration}. */
@NullMarked
package shoal.verticles.api.kept;

import org.jspecify.annotations.NullMarked;
