PackageIdentifier: Shoal.Shoal
PackageVersion: "@VERSION@"
PackageLocale: en-US
Publisher: The Shoal authors
PackageName: Shoal
PackageUrl: "@HOMEPAGE@"
License: Apache-2.0
ShortDescription: Ordinary machines share a language model
Moniker: shoal
ManifestType: defaultLocale
ManifestVersion: 1.10.0
