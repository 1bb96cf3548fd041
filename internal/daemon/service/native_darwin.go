package service

import "os/user"

// Native returns the system's own Starter for the host.
func Native(p Places) Starter {
	agent := launchAgent{Log: p.Log}
	if me, err := user.Current(); err == nil {
		agent.Home = me.HomeDir
	}
	return p.ifUsual(agent, agent.Home)
}
