/** Makes the links of a role's profile sources of its fetches, and completes their files where the role hands them out. */
@NullMarked
package shoal.verticles.link;

import org.jspecify.annotations.NullMarked;
