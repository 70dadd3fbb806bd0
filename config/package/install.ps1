# Installs the inviting machine's Shoal for this user of Windows, and joins its swarm. The line of shoal invite --install has fetched this
# script, checked its hash, and runs it with: ADDRESS INVITATION [OPTION OF JOIN...]. It must run in Windows PowerShell 5.1, and must not
# exit, which would close the user's window.
param([string]$Address, [string]$Invitation)

$ErrorActionPreference = 'Stop'
$versions = Join-Path $env:LOCALAPPDATA 'Programs\Shoal'
$folder = Join-Path $versions '@FOLDER@'
$commands = Join-Path $env:LOCALAPPDATA 'Microsoft\WindowsApps' # Windows has this folder on each user's PATH.
$built = [DateTimeOffset]::FromUnixTimeSeconds(@SECONDS@).UtcDateTime
$files = '@FILES@'

function Find-Java {
  $places = @("$env:JAVA_HOME\bin\java.exe", 'java') + ('Eclipse Adoptium', 'Java', 'Microsoft' | ForEach-Object { "$env:ProgramFiles\$_\*\bin\java.exe" })
  foreach ($java in Get-Command $places -CommandType Application -All -ErrorAction Ignore) {
    try {
      if ("$(& $java.Source --version 2>$null)" -match '^\S+ (\d+)' -and [int]$Matches[1] -ge 25) { return $java.Source }
    } catch {
      continue # Java 8 does not know the option.
    }
  }
}

function Install-Java {
  $package = 'EclipseAdoptium.Temurin.25.JRE'
  if ((Get-Command winget -ErrorAction Ignore) -and -not [Console]::IsInputRedirected -and
      (Read-Host "Shoal needs Java 25. Install it with: winget install $package [y/N]") -match '^y(es)?$') {
    winget install --exact --source winget $package | Out-Host
  }
}

function Install-Files {
  $part = Join-Path $versions ".install-$([Guid]::NewGuid())"
  $client = New-Object Net.WebClient
  $client.Proxy = $null
  try {
    foreach ($line in $files -split "`n") {
      $hash, $size, $null, $portable, $path = $line -split ' '
      if ($portable -ne 'true') { continue }
      if ([long]$size -gt 20000000) { Write-Host "fetching $($path -replace '.*/') ($([int]($size / 1000000)) MB) ..." }
      $file = [IO.FileInfo](Join-Path $part $path)
      $file.Directory.Create()
      try { $client.DownloadFile("$Address/$path", $file.FullName) } catch { Write-Host $_.Exception.GetBaseException().Message }
      if (-not [IO.File]::Exists($file.FullName) -or (Get-FileHash -LiteralPath $file.FullName).Hash -ne $hash) {
        throw "$path has arrived damaged or in part, so nothing is installed. Check the network and the disk, and run the line again."
      }
      [IO.File]::SetLastWriteTimeUtc($file.FullName, $built) # Kernels beside the jar count only if they have its time.
    }
    [IO.Directory]::Move($part, $folder)
  } finally {
    if (Test-Path -LiteralPath $part) { Remove-Item -LiteralPath $part -Recurse }
  }
}

try {
  $java = Find-Java
  if (-not $java) {
    Install-Java
    $java = Find-Java
  }
  if (-not $java) { throw 'this needs Java 25 or later, such as Temurin from adoptium.net. Install that, and run the line again.' }
  if (-not (Test-Path -LiteralPath $folder)) { Install-Files }
  $command = Join-Path ([IO.Directory]::CreateDirectory($commands).FullName) 'shoal.cmd'
  Set-Content -LiteralPath $command -Encoding Oem -Value @(
    '@setlocal'
    "@set ""java=$java"""
    '@if not exist "%java%" set java=java' # An update of Java has moved it.
    '@"%java%" -jar "%LOCALAPPDATA%\Programs\Shoal\@FOLDER@\lib\shoal.jar" %*'
  )
  Write-Host "Shoal is installed as $command."
} catch {
  Write-Host "shoal: $($_.Exception.Message)" -ForegroundColor Red
  $global:LASTEXITCODE = 1
  return
}
$ErrorActionPreference = 'Continue' # Otherwise some hosts take a line on standard error for a failure.
& $java -jar (Join-Path $folder 'lib\shoal.jar') join $Invitation --background @args
