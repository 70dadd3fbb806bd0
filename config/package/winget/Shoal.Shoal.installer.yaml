PackageIdentifier: Shoal.Shoal
PackageVersion: "@VERSION@"
InstallerType: zip
NestedInstallerType: portable
NestedInstallerFiles:
  - RelativeFilePath: shoal\shoal.exe
# shoal.exe looks for its runtime beside itself, so winget must put the folder on the PATH and make no link.
ArchiveBinariesDependOnPath: true
Commands:
  - shoal
Installers:
  - Architecture: x64
    InstallerUrl: "@URL@"
    InstallerSha256: "@SHA256@"
ManifestType: installer
ManifestVersion: 1.10.0
