package shoal.bridge.vision;

import shoal.codec.base.Hash256;

/** A picture as a prompt knows it. Equal ones have equal vectors. @param file the hash of the file that it came in */
public record Picture(Hash256 file, TokenGrid grid) {}
