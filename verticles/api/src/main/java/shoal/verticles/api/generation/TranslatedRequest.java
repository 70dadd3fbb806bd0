package shoal.verticles.api.generation;

/** A vendor's request in Shoal's terms. */
public record TranslatedRequest(GenerationRequest request, ResponseOptions form) {}
