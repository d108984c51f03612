@rem Runs the gateway with the Node.js and nats-server of this archive.
@"%~dp0runtime\node.exe" "%~dp0runtime\start.mjs" %*
