package shoal.library;

/**
 * The model's call of a tool.
 *
 * @param id ties the result to the call
 * @param name the tool's name
 * @param arguments a JSON object as the model wrote it; it is incomplete if the reply was cut off
 */
public record ToolCall(String id, String name, String arguments) {}
