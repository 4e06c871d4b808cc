// Stands in for the libraries that dockerode loads for SSH and BuildKit, which Skein does not use.
module.exports = {};
