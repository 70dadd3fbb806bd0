PackageIdentifier: Shoal.Shoal
PackageVersion: "@VERSION@"
DefaultLocale: en-US
ManifestType: version
ManifestVersion: 1.10.0
