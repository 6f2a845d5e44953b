"""What people do, in a browser or without one."""
