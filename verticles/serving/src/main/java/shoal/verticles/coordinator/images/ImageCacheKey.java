package shoal.verticles.coordinator.images;

import shoal.bridge.vision.Picture;

/** The key of what is remembered of an image. A quicker answer would tell that somebody has sent it, so each scope has its own. */
record ImageCacheKey(String scope, Picture picture) {}
