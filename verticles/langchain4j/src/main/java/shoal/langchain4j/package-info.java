/** Makes a {@link shoal.library.Shoal} a chat model or an embedding model of LangChain4j. */
@NullMarked
package shoal.langchain4j;

import org.jspecify.annotations.NullMarked;
