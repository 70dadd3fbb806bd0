package shoal.verticles.coordinator.images;

import shoal.engine.vision.Picture;

/** The key of an image in the cache. A quicker answer would tell that somebody has sent it, so each scope has its own. */
record ImageCacheKey(String scope, Picture picture) {}
