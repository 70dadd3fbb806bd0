package shoal.verticles.api.generation;

/** A vendor's request, translated to Shoal's terms. */
public record TranslatedRequest(GenerationRequest request, ResponseOptions form) {}
