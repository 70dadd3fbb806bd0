package shoal.verticles.store;

import shoal.verticles.disk.UnderWindowsRules;

@UnderWindowsRules
class JoinedFileOnWindowsTest extends SplitGgufViewTest {}
